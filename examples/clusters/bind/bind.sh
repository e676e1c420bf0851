# Starts the primary (s3) or a secondary of the zone `test`. Usage: bind.sh NAME DATA
name=$1 data=$2

if test "$name" = s3; then
  role="type primary; allow-update { any; }; also-notify { 10.0.0.1; 10.0.0.2; };"
  test -f "$data/test.zone" || cat test.zone > "$data/test.zone"
else
  role="type secondary; primaries { 10.0.0.3; }; min-refresh-time 5; min-retry-time 5;"
fi
cat > "$data/named.conf" <<END
options { directory "$data"; pid-file none; session-keyfile none; recursion no; dnssec-validation no; };
controls { };
zone "test" { file "test.zone"; $role };
END
exec named -g -c "$data/named.conf"
