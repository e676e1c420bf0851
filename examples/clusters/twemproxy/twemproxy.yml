cache:
  listen: 0.0.0.0:22121
  distribution: modula
  hash: md5
  timeout: 1000
  servers:
    - s1:11211:1
    - s2:11211:1
    - s3:11211:1
