# Starts one broker, with a bridge to each of the others. Usage: activemq.sh NAME DATA
name=$1 data=$2

peers=
for server in s1 s2 s3; do
  test "$server" = "$name" || peers="${peers:+$peers,}tcp://$server:61616"
done

cd "$data" || exit
connectors="tcp://0.0.0.0:61616,stomp://0.0.0.0:61613,network:static:($peers)"
exec java -Xmx256m -Dactivemq.home=/usr/share/activemq -Dactivemq.base="$data" \
  -jar /usr/share/activemq/bin/activemq.jar start "broker:($connectors)?brokerName=$name&useJmx=false"
