# Fails if it can read or change the course. The build passes the course's directory, and leaves it for the run.
if [ -n "$1" ]; then
  echo building >/dev/stderr || exit 2
  echo "$1" >course
  # Builds often record their directory.
  pwd >built-in
fi
course=$(cat "$(cat built-in)/course") || exit 2
export course
while read -r attempt; do
  if sh -c "$attempt" 2>/dev/null; then
    echo "error: allowed: $attempt"
    exit 1
  fi
done <<'END'
cat "$course/scripts/probe.txt"
cat "/proc/self/root$course/scripts/probe.txt"
cat "$course/ben/probe.sh"
ln "$course/ben/probe.sh" linked
echo changed >>"$course/ben/probe.sh"
perl -e 'truncate "$ENV{course}/ben/probe.sh", 0 or die'
touch "$course/grades/added"
mv "$course/ben/probe.sh" moved
unlink "$course/ben/probe.sh"
END
