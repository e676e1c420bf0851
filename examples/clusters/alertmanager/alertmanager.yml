route:
  receiver: none
receivers:
  - name: none
