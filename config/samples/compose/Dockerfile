# Replace the base image with your crawler's image. epx is statically linked, so it runs in any image.
FROM python:3-slim
COPY --from=egress-proxies:local /usr/local/bin/epx /usr/local/bin/epx
