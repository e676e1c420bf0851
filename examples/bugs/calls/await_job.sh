# Waits on a worker's node until a job has created its file. Usage: await_job.sh NAME MINUTES
sleep 2
for _ in $(seq "$2"); do
    [ -e "/tmp/job-$1" ] || sleep 60
done
[ -e "/tmp/job-$1" ] || { echo "the $1 job has not run after $2 minutes"; exit 1; }
