import { gzipSync } from 'node:zlib'

/** The plain-text password in these cloud-configs. */
export const PASSWORD = 'correct-horse'
/** The packages that they install. */
export const PACKAGES = ['hello', 'tree']
/** Where the machine has a signed repository with the package `site-tool`, and the repository's public key. */
export const SITE_REPOSITORY = '/srv/site'

/** Debian 12's cloud-init leaves such folders to root. Muster follows the later versions. */
export const NEW_FOLDERS = 'new folders for the file of a user'

const HASH = '$6$saltsalt$qFmFH.bQmmtXzyBY0s9v7Oicd2z4XSIecDzlB5KiA2/jctKu9YterLp8wwnSq.qc.eoxqOmSuNp2xS0ktL3nh/'
const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIDdVx3h0m1Yb0pQ0c5m1mJ0F8oC6Yq5C9kq0G3u1vW2a'
const OTHER_KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGm4Zr8nT2xVq7Lw1sK9dE3fH6jB0cN5yU8aP4oR7tXe'
const base64 = (data: string | Buffer) => Buffer.from(data).toString('base64')

/** Cloud-configs by what they exercise, without the marker line. @param siteKey - the armored key of the repository */
export function cloudConfigs(siteKey: string): Readonly<Record<string, string>> {
  return {
    'files with modes, owners and new folders': `
write_files:
  - {path: /etc/motd, content: "Welcome\\n"}
  - {path: /opt/lab/bin/start, content: "#!/bin/sh\\n", permissions: '0755'}
  - {path: /etc/lab/empty}
  - {path: /etc/lab/token, content: secret, permissions: 0600, owner: 'daemon:daemon'}
  - {path: /etc/lab/shared, content: x, permissions: '0664', owner: 'root:users'}
  - {path: /etc/lab/by-user, content: x, owner: daemon}
`,
    'encoded files': `
write_files:
  - {path: /srv/b64, encoding: b64, content: ${base64(Buffer.from([0, 255, 10, 13, 128]))}}
  - {path: /srv/gzb64, encoding: gz+b64, content: ${base64(gzipSync('packed\n'))}}
  - {path: /srv/gzip, encoding: gzip, content: !!binary ${base64(gzipSync('binary\n'))}}
  - {path: /srv/plain, encoding: text/plain, content: "Zürich ☃\\n"}
`,
    'YAML block styles, anchors and merge keys': `
write_files:
  - &private
    path: /srv/literal
    permissions: '0640'
    content: |
      [cvmfs]
        indented: $HOME # not a comment

      last
  - <<: *private
    path: /srv/folded
    content: >-
      one
      two

      three
  - <<: *private
    path: /srv/kept
    content: |+
      text

  - {path: /srv/./odd/../quoted, content: 'it''s'}
`,
    'appended and repeated files': `
write_files:
  - {path: /etc/profile, append: true, content: "export LAB=1\\n"}
  - {path: /etc/profile, append: true, content: "export LAB=2\\n"}
  - {path: /srv/log, content: "first\\n"}
  - {path: /srv/log, append: true, content: "second\\n"}
  - {path: /srv/new, append: yes, content: created, permissions: '0600'}
  - {path: /srv/twice, content: old}
  - {path: /srv/twice, content: new}
`,
    'a file behind a link': `
write_files:
  - {path: /etc/os-release, append: true, content: "VARIANT=lab\\n"}
  - {path: /bin/lab, content: "#!/bin/sh\\n", permissions: '0755'}
`,
    'deferred files of a new user': `
users: [default, {name: ann}]
write_files:
  - {path: /home/ann/notes, content: hi, owner: 'ann:ann', defer: true}
  - {path: /home/ann/.settings, content: hi, owner: 'ann:ann', permissions: '0600', defer: true}
  - {path: /home/ann/.bashrc, content: "alias l=ls\\n", owner: 'ann:ann', append: true, defer: true}
`,
    [NEW_FOLDERS]: `
users: [default, ann]
write_files: [{path: /home/ann/.config/lab/settings, content: hi, owner: 'ann:ann', defer: true}]
`,
    'a skeleton file for new users': `
write_files: [{path: /etc/skel/.labrc, content: "lab\\n"}]
users: [default, ann, bea]
`,
    'users with the options of useradd': `
users:
  - default
  - {name: ann, gecos: Ann Müller, shell: /bin/bash, uid: 2001, homedir: /srv/ann, groups: 'users, adm'}
  - {name: bea, expiredate: '2040-02-03', inactive: '5', groups: [physics, video]}
  - {name: cem, no_create_home: true, no_log_init: true}
`,
    'system users': `
users:
  - default
  - {name: collector, system: true, shell: /usr/sbin/nologin}
  - {name: archive, system: true, homedir: /var/lib/archive, uid: 450}
`,
    'primary groups': `
groups: [lab]
users:
  - default
  - {name: ann, primary_group: lab}
  - {name: bea, no_user_group: true}
  - {name: cem, primary_group: theory, groups: lab}
`,
    'groups with members': `
groups:
  - operators: [root, daemon]
  - empty
users: [default, {name: ann, groups: operators}]
`,
    passwords: `
users:
  - default
  - {name: ann, passwd: '${HASH}', lock_passwd: false}
  - {name: bea, passwd: '${HASH}'}
  - {name: cem, hashed_passwd: '${HASH}', lock_passwd: false}
  - {name: dan, plain_text_passwd: ${PASSWORD}, lock_passwd: false}
  - {name: eva, plain_text_passwd: ${PASSWORD}}
`,
    'an account of the image': `
users:
  - name: root
    shell: /bin/sh
    groups: users
    hashed_passwd: '${HASH}'
    lock_passwd: false
    ssh_authorized_keys: ['${KEY} ann@laptop']
`,
    'sudo rules': `
users:
  - default
  - {name: ann, sudo: 'ALL=(ALL) NOPASSWD:ALL'}
  - {name: bea.lee, sudo: ['ALL=(root) /usr/bin/systemctl restart squid', 'ALL=(ann) NOPASSWD: /usr/bin/id']}
  - {name: cem, sudo: null}
`,
    'ssh keys of users': `
users:
  - default
  - name: ann
    ssh_authorized_keys: ['${KEY} ann@laptop', 'from="192.0.2.0/24",command="echo a b" ${OTHER_KEY}']
`,
    'ssh keys of the default user': `
ssh_authorized_keys: ['${KEY} ann@laptop', '${OTHER_KEY}']
`,
    'ssh keys of root': `
disable_root: false
ssh_authorized_keys: ['${KEY} ann@laptop']
`,
    'commands as strings and lists': `
runcmd:
  - echo "one $((1 + 1))" > /srv/out
  - [sh, -c, 'echo "$1" >> /srv/out', sh, "it's $HOME *"]
  - [mkdir, -m, 750, /srv/made]
  - cd /srv; NAME=kept
  - echo "$NAME in $PWD" >> out
  - 'false'
  - |
    cat >> out <<END
    $(umask) $(id -un)
    END
`,
    'the order of modules': `
runcmd: ['echo runcmd $(cat /srv/early /srv/late) $(id -un ann) $(hello) >> /srv/order']
write_files:
  - {path: /srv/late, content: late, defer: true}
  - {path: /srv/early, content: early}
users: [default, ann]
packages: [hello]
bootcmd: ['echo bootcmd $(ls /srv/early /home/ann /usr/bin/hello 2>/dev/null) >> /srv/order']
`,
    'commands that edit a written file': `
bootcmd: [[mkdir, -p, -m, '700', /srv/app]]
users: [default, ann]
write_files:
  - {path: /srv/app/config, content: "port=PORT\\n"}
  - {path: /etc/motd, append: true, content: "See port PORT\\n"}
  - {path: /srv/setup.sh, content: "echo ann:${PASSWORD} | chpasswd\\n"}
runcmd: [[sed, -i, s/PORT/8080/, /srv/app/config, /etc/motd], sh /srv/setup.sh, rm /srv/setup.sh]
`,
    packages: `
package_update: true
packages: [hello, tree, sudo]
`,
    'a package from an apt source': `
apt:
  preserve_sources_list: true
  sources:
    site:
      source: deb file:${SITE_REPOSITORY} $RELEASE main
      key: ${JSON.stringify(siteKey)}
packages: [[site-tool, '1.0']]
write_files: [{path: /etc/site-tool.conf, content: "ours\\n"}]
`,
    mounts: `
bootcmd: [mkdir -p /srv/source]
mounts:
  - [tmpfs, /scratch/fast, tmpfs, 'size=8m,mode=1777', '0', '0']
  - [tmpfs, /plain, tmpfs]
  - [/srv/source, /data, none, bind, '0', '0']
  - ['nas.example.org:/home', /nfs/home, nfs, 'noauto,ro']
runcmd: [touch /data/through-the-mount]
`,
    'default fields of mounts': `
mount_default_fields: [null, null, tmpfs, 'nofail,size=4m', '0', '0']
mounts: [[none, /scratch]]
`,
    'a host name': `
hostname: node7
`,
    'a fully qualified host name': `
fqdn: node7.lab.example.org
manage_etc_hosts: true
`,
    'a time zone': `
timezone: America/Argentina/Buenos_Aires
runcmd: ['date -d @0 +%z > /srv/offset']
`,
    'modules that only cloud-init has': `
apt_pipelining: 3
write_files: [{path: /srv/ours, content: x}]
`,
  }
}

/** Cases that share no key and no file, and so are applied as one cloud-config, because each run takes seconds. */
export const COMBINED: readonly (readonly string[])[] = [
  ['files with modes, owners and new folders', 'users with the options of useradd', 'commands as strings and lists'],
  ['encoded files', 'system users', 'mounts', 'a host name'],
  ['YAML block styles, anchors and merge keys', 'primary groups', 'default fields of mounts', 'a time zone'],
  ['appended and repeated files', 'groups with members', 'ssh keys of root', 'a fully qualified host name'],
  ['a file behind a link', 'passwords', 'ssh keys of the default user'],
  ['modules that only cloud-init has', 'sudo rules', 'packages'],
  ['a package from an apt source', 'ssh keys of users'],
]
