# After `bash packaging/build`: podman build -t raftlog -f Containerfile target/packages
FROM scratch
COPY raftlog /raftlog
ENTRYPOINT ["/raftlog"]
