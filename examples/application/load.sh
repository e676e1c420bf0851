# Places the given orders, and retries each until the API has acknowledged it.
for order; do
  curl -fsS -X POST --max-time 10 --retry 30 --retry-all-errors "api:8000/orders/$order" || exit
done
