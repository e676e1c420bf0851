# Starts one member of the ensemble. Usage: zookeeper.sh ID DATA
id=$1 data=$2

echo "$id" > "$data/myid"
cat > "$data/zoo.cfg" <<END
dataDir=$data
clientPort=2181
tickTime=1000
initLimit=10
syncLimit=5
admin.enableServer=false
server.1=s1:2888:3888
server.2=s2:2888:3888
server.3=s3:2888:3888
END
exec java -Xmx128m -cp /usr/share/java/zookeeper.jar:/usr/share/java/slf4j-simple.jar \
  org.apache.zookeeper.server.quorum.QuorumPeerMain "$data/zoo.cfg"
