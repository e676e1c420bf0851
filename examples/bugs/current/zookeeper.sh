# Starts one member of the ensemble, with frequent snapshots. Usage: zookeeper.sh ID DATA
set -eu
id=$1 data=$2

if [ ! -f "$data/myid" ]; then
    echo "$id" > "$data/myid"
    sync -f "$data"
fi
cat > /run/zoo.cfg <<END
dataDir=$data
clientPort=2181
tickTime=500
initLimit=10
syncLimit=4
maxSessionTimeout=600000
snapCount=100
preAllocSize=64
admin.enableServer=false
metricsProvider.className=org.apache.zookeeper.metrics.impl.NullMetricsProvider
server.1=s1:2888:3888
server.2=s2:2888:3888
server.3=s3:2888:3888
END
exec java -Xmx128m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData -Dzookeeper.jmx.log4j.disable=true \
    -cp "zookeeper-jars/*:/usr/share/java/zookeeper.jar:/usr/share/java/slf4j-simple.jar" \
    org.apache.zookeeper.server.quorum.QuorumPeerMain /run/zoo.cfg
