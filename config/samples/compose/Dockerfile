# Replace the first line with your crawler's image. epx is a static program, so it runs in any.
FROM python:3-slim
COPY --from=egress-proxies:local /usr/local/bin/epx /usr/local/bin/epx
