require 'json'
require 'securerandom'
$stdout.sync = true
File.open('/dev/urandom') { |numbers| numbers.read(8) }
$stdin.each_line do |line|
  message = JSON.parse(line)
  body = message['body']
  answer = { type: "#{body['type']}_ok", in_reply_to: body['msg_id'], echo: body['echo'] }.compact
  puts JSON.generate(src: message['dest'], dest: message['src'], body: answer)
end
