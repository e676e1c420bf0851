# Writes the line of a supervisor event, although it is not a supervisor.
. tests/nodes/speak.sh
begin
take
echo 'event {"program_exited":{"wait_status":0,"is_expected":true}}'
take
