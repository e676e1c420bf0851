# The images whose nodes `.ci/docker` compares with `docker run`: each target that begins with `case-`.
ARG BASE_IMAGE

FROM scratch AS busybox
COPY busybox describe.sh /bin/
RUN ["/bin/busybox", "--install", "-s", "/bin"]
RUN mkdir -p /run /a/b/c /keep && echo 1 >/a/b/c/file && echo 2 >/a/other && echo 3 >/keep/file \
    && printf 'root:x:0:0::/root:/bin/sh\napp:x:70:71::/home/app:/bin/sh\n' >/etc/passwd \
    && printf 'root:x:0:\napp:x:71:\nextra:x:80:app\n' >/etc/group
CMD ["describe.sh"]

FROM busybox AS case-whiteouts
RUN rm /a/other && rm -r /a/b
RUN mkdir /a/b && echo new >/a/b/new
RUN rm -r /keep && mkdir /keep && echo 4 >/keep/replaced

FROM busybox AS case-types
RUN rm -r /a/b && echo file >/a/b && rm /a/other && mkdir /a/other && rm -r /keep && ln -s /a/other /keep
RUN echo through >/keep/link && mkfifo /fifo

FROM busybox AS case-links
RUN ln /a/other /hard && ln -s ../../../../keep /a/up && ln -s /nowhere /dangling && ln -s loop /loop
RUN rm /a/other
WORKDIR /a/up

FROM busybox AS case-names
RUN long=/$(printf '%0200d/%0200d' 1 2) && mkdir -p $long && ln -s $long $long/link && touch '/a b' /grüße /a/.whale
RUN chmod 555 /a/b && chmod 4755 /a/other && chmod 000 /keep/file && chmod 1777 /keep

FROM busybox AS case-entrypoint
ENV EMPTY="" SPACES="a  b" BRACES="{name} {data}" LANG=de_DE.UTF-8 PYTHONHASHSEED=7 PATH=/bin HOME=/keep
ENTRYPOINT ["describe.sh", "{id}", ""]
CMD ["two words", "$HOME"]

FROM busybox AS case-shell-form
WORKDIR /new/directory
CMD describe.sh $HOME "$PWD"

FROM busybox AS case-named-user
USER app
WORKDIR /a

FROM busybox AS case-numeric-user
USER 1234:extra

FROM busybox AS case-volumes
RUN mkdir /run/app && echo 5 >/run/app/file
VOLUME /a /a/b /missing
WORKDIR /a/b

FROM busybox AS case-switching-user
ENTRYPOINT ["sh", "-c", "chown -R app:app /a && exec su app -c describe.sh"]

FROM $BASE_IMAGE AS case-debian
RUN apt-get update && apt-get install -y --no-install-recommends gosu
RUN rm -r /usr/share/doc /usr/share/locale /usr/share/man && chmod -R go+rX /root /var
COPY busybox describe.sh /usr/local/bin/
ENTRYPOINT ["gosu", "daemon", "describe.sh"]
