apiVersion: v2
name: althing
description: A member's Althing server, and an admission policy that makes pods start through `althing run`
type: application
# deploy/release checks that this is the version in Cargo.toml. It is also the image's default tag.
version: 0.1.13
kubeVersion: ">=1.30.0-0"
