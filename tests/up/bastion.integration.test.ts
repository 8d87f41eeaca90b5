// @module-tag slow

import { spawnSync } from 'node:child_process'
import {
  BASTION_FOLDER,
  BASTION_LOCKS,
  BASTION_SSHD_SETTINGS,
  KEYS_SCRIPT,
  KEYS_SCRIPT_TEXT,
  MAX_IDLE_LOGINS,
  RELAY_SCRIPT,
  RELAY_SCRIPT_TEXT,
} from '@muster/cloud-agent/bastion/bastion-account.ts'
import { writeLines } from '@muster/contexts/bootstrap/script.ts'
import { expect, test } from 'vitest'

const ISOLATED = ['--mount', '--net', '--pid', '--kill-child', '--mount-proc']

/** Sets up a bastion, and a head that echoes. `hop` logs in to the bastion. */
const GATEWAY = `umask 022
mount -t tmpfs -o mode=755 tmpfs /run
cd /run
cp "$(command -v awk)" awk
for folder in /etc /usr/local /var/lib; do mount -t tmpfs -o mode=755 tmpfs $folder; done
mkdir -p sshd /usr/local/libexec /etc/alternatives ${BASTION_FOLDER} ${BASTION_LOCKS}
mv awk /etc/alternatives
printf '%s::/:/bin/sh\\n' 'root:*:0:0' 'sshd:*:1:1' 'muster-ssh:*:2:2' >/etc/passwd
echo muster-ssh:x:2: >/etc/group
chown muster-ssh ${BASTION_LOCKS}
ssh-keygen -q -t ed25519 -N '' -f key
${writeLines(BASTION_SSHD_SETTINGS, 'config')}
${writeLines(KEYS_SCRIPT_TEXT, KEYS_SCRIPT)}
${writeLines(RELAY_SCRIPT_TEXT, RELAY_SCRIPT)}
echo 'restrict,command="/bin/sh ${RELAY_SCRIPT} 0a ada@lab"' "$(cat key.pub)" >${BASTION_FOLDER}/keys
echo head-0.lab 127.0.0.1 >${BASTION_FOLDER}/routes
ip link set lo up
socat TCP4-LISTEN:22,fork,backlog=20 PIPE &
until socat /dev/null TCP4:127.0.0.1:22; do :; done
hop() {
  ssh -F /dev/null -i key -oStrictHostKeyChecking=no -oUserKnownHostsFile=known -oKexAlgorithms=curve25519-sha256 \\
    -oProxyCommand='/usr/sbin/sshd -i -f /run/config -h /run/key' muster-ssh@gateway "$@"
}`

test('idle logins are limited, and an older connection to a head stays', {
  tags: ['namespaces', 'sshd', 'socat', 'ps'],
}, () => {
  const script = `${GATEWAY}
    mkfifo sent received
    hop head-0.lab <sent >received &
    exec 3>sent 4<received
    echo before >&3; head -n 1 <&4
    for login in $(seq ${MAX_IDLE_LOGINS + 8}); do hop -fN; done
    echo after >&3; head -n 1 <&4
    pgrep -c -U muster-ssh sshd`
  const { stdout, stderr } = spawnSync('unshare', [...ISOLATED, 'sh', '-ec', script], {
    encoding: 'utf8',
    timeout: 120_000,
    killSignal: 'SIGKILL',
  })
  expect(stdout, stderr).toMatch(/^before\nafter\n\d+\n$/)
  // The connection to the head counts too, and the last login to be ended may still be exiting.
  expect(Number(stdout.split('\n')[2])).toBeLessThanOrEqual(MAX_IDLE_LOGINS + 2)
})

test('a kept connection ends with its key, and its end does not wake the cluster', {
  tags: ['namespaces', 'sshd', 'socat', 'ps'],
}, () => {
  const used = `${BASTION_FOLDER}/used.lab`
  const script = `${GATEWAY}
    mkfifo sent received
    hop head-0.lab <sent >received &
    exec 3>sent 4<received
    echo before >&3; head -n 1 <&4
    install -m 666 /dev/null ${used}; touch -d @1 ${used}
    sed -i 's/ 0a / 0b /' ${BASTION_FOLDER}/keys
    cat <&4; while pgrep -U muster-ssh -f ${RELAY_SCRIPT} >/dev/null; do :; done; stat -c %Y ${used}`
  const { stdout, stderr } = spawnSync('unshare', [...ISOLATED, 'sh', '-ec', script], {
    encoding: 'utf8',
    timeout: 120_000,
    killSignal: 'SIGKILL',
  })
  expect(stdout, stderr).toBe('before\n1\n')
})

test('ten logins wait for a sleeping head at its new address, and nothing else wakes it', {
  tags: ['namespaces', 'sshd', 'socat', 'ps'],
}, () => {
  const [gate, used, job, routes] = ['gate.lab', 'used.lab', 'job.lab', 'routes'].map(
    (name) => `${BASTION_FOLDER}/${name}`,
  )
  const script = `${GATEWAY}
    install -m 666 /dev/null ${used}; touch -d @1 ${used}; cp -p ${used} ${job}
    echo asleep lab is asleep. >${gate}
    echo head-0.lab 192.0.2.1 >${routes}
    hop head-0.other || true
    (export MUSTER_NO_WAKE=1; hop -oSendEnv=MUSTER_NO_WAKE head-0.lab 2>&1) || stat -c %Y ${used}
    mkfifo notices; exec 5<>notices
    for login in $(seq 10); do echo hello | hop head-0.lab 2>notices >>echoed & logins="$logins $!"; done
    head -n 10 <&5 | uniq
    find ${used} -mmin -5
    echo head-0.lab 127.0.0.1 >${routes}; rm ${gate}
    wait $logins; grep -c hello echoed
    echo refused No capacity. >${gate}
    stat -c %Y ${job}
    (export MUSTER_JOB_FOLLOWS=1; hop -oSendEnv=MUSTER_JOB_FOLLOWS head-0.lab 2>&1) || find ${job} -mmin -5`
  const { stdout, stderr } = spawnSync('unshare', [...ISOLATED, 'sh', '-ec', script], {
    encoding: 'utf8',
    timeout: 120_000,
    killSignal: 'SIGKILL',
  })
  expect(stdout.trim().split('\n'), stderr).toEqual([
    ...['muster-bastion: lab is asleep.', '1'],
    ...['lab was asleep and is waking up. This can take a few minutes.', used, '10'],
    '1',
    'muster-bastion: No capacity.',
    job,
  ])
})

test('a login waits for a head that is down, unless it is passive or the head was stopped', {
  tags: ['namespaces', 'sshd', 'socat', 'ps'],
}, () => {
  const [gate, routes] = ['gate.lab', 'routes'].map((name) => `${BASTION_FOLDER}/${name}`)
  const script = `${GATEWAY}
    hop head-0.other || true
    echo head-0.lab 192.0.2.1 >${routes}
    (export MUSTER_NO_WAKE=1; hop -oSendEnv=MUSTER_NO_WAKE head-0.lab 2>&1) || true
    mkfifo notices; exec 5<>notices
    log_in() { echo hello | hop head-0.lab 2>notices & head -n 1 <&5; }
    log_in; echo refused Stopped. >${gate}; head -n 1 <&5
    rm ${gate}
    log_in; ip address add 192.0.2.1 dev lo; wait $!
    echo restarting Soon. >${gate}
    log_in; rm ${gate}; wait $!`
  const { stdout, stderr } = spawnSync('unshare', [...ISOLATED, 'sh', '-ec', script], {
    encoding: 'utf8',
    timeout: 60_000,
    killSignal: 'SIGKILL',
  })
  const notice = 'lab is not responding, and may be restarting. Waiting for it to come back.'
  expect(stdout.trim().split('\n'), stderr).toEqual([
    'muster-bastion: head-0.lab does not respond (Network is unreachable).',
    ...[notice, 'muster-bastion: Stopped.', notice, 'hello', notice, 'hello'],
  ])
})
