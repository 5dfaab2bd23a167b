# The .deb and the .rpm. release.sh replaces the words between @; @TREE@ is a directory that tree.sh has made.
name: hive
arch: @ARCH@
platform: linux
version: @VERSION@
release: "1"
section: admin
priority: optional
maintainer: The Hive authors <hive@localhost>
description: |
  AWS-compatible private cloud on your own hosts
  S3, EC2, EBS, VPC, IAM and more in a single binary, for the standard aws CLI, SDKs and Terraform.
license: Apache-2.0
mtime: "@DATE@"

contents:
  - { src: "@TREE@/bin/hive", dst: /usr/bin/hive }
  - { src: "@TREE@/lib/systemd/system/hive.service", dst: /usr/lib/systemd/system/hive.service }
  - { src: "@TREE@/lib/systemd/system/hive-guests.service", dst: /usr/lib/systemd/system/hive-guests.service }
  - { src: "@TREE@/share/doc/hive/copyright", dst: /usr/share/doc/hive/copyright }
  - { src: "@TREE@/share/man/man1/*.1", dst: /usr/share/man/man1/ }
  - { src: "@TREE@/share/bash-completion/completions/hive", dst: /usr/share/bash-completion/completions/hive }
  - { src: "@TREE@/share/zsh/site-functions/_hive", dst: /usr/share/zsh/@ZSH@/_hive }
  - { src: "@TREE@/share/fish/vendor_completions.d/hive.fish", dst: /usr/share/fish/vendor_completions.d/hive.fish }

scripts:
  postinstall: packaging/scripts/postinstall.sh
  preremove: packaging/scripts/preremove.sh
  postremove: packaging/scripts/postremove.sh

# Everything but instances works without any other package.
overrides:
  deb:
    recommends: [@DEB_QEMU@, qemu-utils, ipxe-qemu, swtpm]
    suggests: [awscli, openvswitch-switch]
  rpm:
    recommends: [@RPM_QEMU@, qemu-img, swtpm]
    suggests: [awscli2, openvswitch]

rpm:
  buildhost: localhost
