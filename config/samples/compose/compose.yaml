# epx serve with a crawler beside it. Build the image with make image-all-in-one VERSION=local, put your list into crawl/list.txt,
# and run docker compose up. Both services must be able to read that directory as the user 65532.
services:
  epx:
    image: egress-proxies:local
    entrypoint: [epx, serve]
    command: [--proxies, /crawl/list.txt]
    read_only: true
    restart: unless-stopped
    volumes:
      - data:/data
      # A directory is mounted, because a mounted file would not change when an editor replaces it.
      - ./crawl:/crawl:ro
    healthcheck:
      test: [CMD, epx, ca]
      interval: 5s

  crawler:
    build: .
    command: [epx, run, --inspect, --, python, /crawl/crawl.py, "https://example.com/"]
    # The crawler finds epx serve by its data directory, and reaches it on loopback, so no port is open to other hosts.
    network_mode: service:epx
    user: "65532"
    environment:
      EPX_DATA_DIR: /data/epx
      HOME: /tmp
    volumes:
      - data:/data
      - ./crawl:/crawl:ro
    depends_on:
      epx: {condition: service_healthy}

volumes:
  data: {}
