# Fails unless the given orders have been shipped.
for order; do
  if [ "$(redis-cli -h db sismember shipped "$order")" != 1 ]; then
    echo "order $order was not shipped"
    exit 1
  fi
done
