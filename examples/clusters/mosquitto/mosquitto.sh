# Starts one broker. The others have a bridge to s3. Usage: mosquitto.sh NAME DATA
name=$1 data=$2

cat > "$data/mosquitto.conf" <<END
listener 1883
allow_anonymous true
persistence true
persistence_location $data/
autosave_interval 1
END
test "$name" = s3 || cat >> "$data/mosquitto.conf" <<END
connection hub
address s3:1883
topic # both 1
keepalive_interval 5
restart_timeout 2
END
exec mosquitto -c "$data/mosquitto.conf"
