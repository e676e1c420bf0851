# The shop as three images: the targets db, api and worker. docs/programs/images.md says how to test them.
ARG BASE_IMAGE=debian:bookworm-slim

FROM $BASE_IMAGE AS db
RUN apt-get update && apt-get install -y --no-install-recommends redis-server && install -d -o redis /data
USER redis
VOLUME /data
WORKDIR /data
ENTRYPOINT ["redis-server", "--protected-mode", "no"]
CMD ["--appendonly", "yes", "--appendfsync", "always"]

FROM $BASE_IMAGE AS python
RUN apt-get update && apt-get install -y --no-install-recommends python3-redis
USER nobody
WORKDIR /app
ENV PYTHONUNBUFFERED=1

FROM python AS api
COPY api.py .
CMD ["python3", "api.py"]

FROM python AS worker
COPY worker.py .
ENTRYPOINT ["python3", "worker.py"]
