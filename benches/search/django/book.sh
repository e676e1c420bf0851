# Repeats a booking until it is confirmed. Usage: book.sh REFERENCE
url=web:8000/bookings/$1
until curl -fsS -m 40 -X POST "$url" && sleep 1 && curl -fsS -m 40 "$url" | grep -q '[1-9]'; do
    sleep 15
done
