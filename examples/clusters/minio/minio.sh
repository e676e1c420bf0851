# Sends a signed S3 request, and prints the response followed by "ok". Usage: minio.sh CURL_ARGUMENT...
if curl -fsS -m 60 --aws-sigv4 aws:amz:us-east-1:s3 -u tester:tester123 \
  -H x-amz-content-sha256:UNSIGNED-PAYLOAD "$@"; then
  echo ok
else
  # `expect` repeats a failed command, so pause between attempts.
  sleep 1
  exit 1
fi
