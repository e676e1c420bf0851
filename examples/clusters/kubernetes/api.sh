# Starts kube-apiserver. Usage: api.sh ADDRESS
openssl ecparam -genkey -name prime256v1 -noout -out /run/sa.key
echo 'test,admin,1,system:masters' > /run/tokens.csv
exec kube-apiserver --etcd-servers=http://s1:2379,http://s2:2379,http://s3:2379 --cert-dir=/run/certs --advertise-address="$1" \
  --service-account-key-file=/run/sa.key --service-account-signing-key-file=/run/sa.key --service-account-issuer=https://api \
  --token-auth-file=/run/tokens.csv
