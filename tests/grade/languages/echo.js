require('readline').createInterface({ input: process.stdin }).on('line', (line) => {
  const { src, dest, body } = JSON.parse(line);
  console.log(JSON.stringify({ src: dest, dest: src, body: { type: `${body.type}_ok`, in_reply_to: body.msg_id, echo: body.echo } }));
});
