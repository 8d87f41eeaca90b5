import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { USERS_GROUP } from '@muster/protocol/wire/clusters/users.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import { LOCAL_HOMES, MOVE_HOMES } from '../../src/cluster/home-scripts.ts'
import { planSetup } from '../../src/cluster/plan-setup.ts'
import { CLUSTER_KEY } from '../../src/cluster/ssh-client.ts'
import type { DistributionId } from '../../src/distributions/distribution.ts'
import { CONDOR_CONFIG } from '../../src/plugins/condor-cluster.ts'
import { planUserLimits, QUEUE_GUARD } from '../../src/plugins/condor-user-limits.ts'
import { detectIsolation, NAMESPACES_SCRIPT, PREPARE_NAMESPACES } from '../../src/plugins/slurm/isolation.ts'
import { factsOf } from '../example-facts.ts'
import { contentOf } from '../plugins/plan-text.ts'

/** Runs a script in a folder that stands in for a machine. The files in `bin` replace its programs. */
function runOn(files: Record<string, string>, script: string) {
  const root = mkdtempSync(join(tmpdir(), 'muster-script-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text, { mode: 0o755 })
  }
  const moved = script.replaceAll(/\/(sys|etc|proc\/driver)\//g, `${root}$&`)
  const env = { PATH: `${root}/bin:/usr/bin:/bin` }
  return { root, ...spawnSync('sh', ['-ec', moved], { cwd: root, env, encoding: 'utf8' }) }
}

describe('the GPU driver', () => {
  const GPU = 'sys/bus/pci/devices/0000:00:05.0'
  const WITH_T4 = {
    [`${GPU}/vendor`]: '0x10de',
    [`${GPU}/class`]: '0x030200',
    [`${GPU}/device`]: '0x1eb8',
    'bin/systemd-detect-virt': 'false',
    'bin/modinfo': 'false',
    'bin/modprobe': 'true',
    'bin/uname': 'echo 6.8.0-9-generic',
    'bin/apt-get': 'echo "$@"',
    'bin/dnf': 'echo "$@"',
    'bin/nvidia-smi': 'echo GPU 0',
  }
  const install = (id: DistributionId, changes = {}) => {
    const cluster = { cluster: 'lab', name: 'gpu-0', service: 'gpu', cloud: 'site', gpus: { count: 1 } }
    const [script = 'false'] = planSetup({ ...factsOf(id), cluster }).flatMap((one) =>
      one.kind === 'file' && one.path.endsWith('gpu-driver') ? contentOf(one.content) : [],
    )
    return runOn({ ...WITH_T4, ...changes }, script)
  }

  test.each<[DistributionId, object, RegExp]>([
    ['ubuntu-24.04', {}, /linux-modules-nvidia-580-server-open-6.8.0-9-generic \S+\nGPU 0/],
    ['ubuntu-24.04', { [`${GPU}/device`]: '0x1db4' }, /linux-modules-nvidia-580-server-6.8/],
    ['ubuntu-24.04', { 'bin/apt-get': 'echo "$@" | grep -v linux-modules' }, /linux-headers-6.8.*\nGPU 0/],
    ['almalinux-9', {}, /nvidia-open-kmod.*\nGPU 0/],
    ['ubuntu-24.04', { 'bin/modinfo': 'true' }, /^GPU 0/],
    ['ubuntu-24.04', { 'proc/driver/nvidia/version': '' }, /^$/],
    ['ubuntu-24.04', { [`${GPU}/vendor`]: '0x1002' }, /^$/],
  ])('on %s with %j prints %s', (id, changes, output) => {
    expect(install(id, changes)).toMatchObject({ status: 0, stdout: expect.stringMatching(output) })
  })

  test('fails if it does not load', () => {
    expect(install('almalinux-9', { 'bin/modprobe': 'false' }).status).toBe(1)
  })
})

describe("Slurm's isolation", () => {
  const EXAMPLE = 'ConstrainCores=no\nConstrainRAMSpace=no\n'
  const WORKER = {
    'etc/slurm/cgroup.conf': EXAMPLE,
    'bin/slurmd': 'echo slurm 25.11.2',
    'bin/unshare': 'true',
    'bin/systemd-detect-virt': 'false',
  }

  test.each([
    ["a package's unchanged", false, '[ $1 = -qf ] || echo "S.5....T.  c /etc/slurm/slurm.conf"'],
    ['an edited', true, '[ $1 = -qf ] || echo "S.5....T.  c $2"'],
    ["the owner's", true, 'false'],
  ])('keeps %s cgroup.conf: %s', (_, isKept, rpm) => {
    const { root, status } = runOn({ ...WORKER, 'bin/rpm': rpm }, detectIsolation('tmp'))
    expect([status, readFileSync(join(root, 'etc/slurm/cgroup.conf'), 'utf8') === EXAMPLE]).toEqual([0, isKept])
  })

  test('uses the name that the plugin for a private /tmp has since 25.11', () => {
    expect(runOn(WORKER, detectIsolation('tmp')).stdout).toContain('NamespaceType=namespace/tmpfs')
  })

  const container = (script: string) => ({ ...WORKER, 'bin/systemd-detect-virt': 'true', [NAMESPACES_SCRIPT]: script })

  test('in a container, prepares the namespaces before each job', () => {
    const { root } = runOn(container('true'), detectIsolation('tmp'))
    expect(readFileSync(join(root, 'etc/slurm/job_container.conf'), 'utf8')).toContain(
      ` InitScript=${root}${NAMESPACES_SCRIPT}\n`,
    )
  })

  test('in a container that cannot bind a namespace, jobs share /tmp', () => {
    expect(runOn(container('false'), detectIsolation('tmp'))).toMatchObject({
      status: 0,
      stdout: expect.not.stringContaining('tmpfs'),
    })
  })

  // On Linux 6.18, at least one of two CPUs has newer namespace IDs than the other.
  test("a job's namespace can be bound on any CPU, wherever the container was created", {
    tags: ['root', 'namespaces'],
  }, () => {
    const script = `cpus=$(sed -n 's/^Cpus_allowed_list://p' /proc/self/status | grep -oE '[0-9]+' | head -n 2)
      allowed=$(echo $cpus | tr ' ' ,)
      for first in $cpus; do
        taskset -c $first unshare --mount taskset -c $allowed sh -e container $cpus
      done`
    const inContainer = `mount -t tmpfs tmpfs /run
      sh prepare
      sh prepare
      touch /run/job
      for cpu; do taskset -c $cpu unshare --mount=/run/job true; umount /run/job; done
      ! grep -w nsfs /proc/self/mounts | grep muster-slurm`
    expect(runOn({ prepare: PREPARE_NAMESPACES, container: inContainer }, script)).toMatchObject({
      status: 0,
      stdout: '',
      stderr: '',
    })
  })
})

describe('the guard of the ports', () => {
  const users = [
    { name: 'ada', uid: 2001, admin: true, keys: [] },
    { name: 'max', uid: 2002, admin: false, keys: [] },
  ]
  const cluster = { cluster: 'lab', name: 'head-0', service: 'head', cloud: 'site', users }
  const [script = 'false'] = planSetup({ ...factsOf('debian-13'), cluster }).flatMap((one) =>
    one.kind === 'file' && one.path.endsWith('libexec/muster-port-guard') ? contentOf(one.content) : [],
  )
  const bound = (uid: number, port = 6817) => `LISTEN 0 128 0.0.0.0:${port} 0.0.0.0:* uid:${uid} ino:1\n`
  const connected = (uid: number, count: number, peer = '10.0.0.1:6817') =>
    `0 0 10.0.0.1:40000 ${peer} users:(("nc",pid=77,fd=3)) uid:${uid} ino:1\n`.repeat(count)

  test.each([
    ["a user on a service's port", bound(2002), '', ['2002 -1']],
    ['his container there', bound(231_073), '', ['2002 -1', '231073 -1']],
    ['the service itself, an admin, or her container', bound(64_030) + bound(2001) + bound(165_536), '', []],
    ['a user on the port of a service that this machine lacks', bound(2002, 9618), '', []],
    ['a user with too many connections', '', connected(2002, 513), ['2002 77']],
    ['too many to one worker', '', connected(2002, 513, '10.0.0.2:6818'), ['2002 77']],
    ['as many to two workers', '', connected(2002, 300, '10.0.0.2:6818') + connected(2002, 300, '10.0.0.3:6818'), []],
    ['a user at the limit, or an admin beyond it', '', connected(2002, 512) + connected(2001, 513), []],
  ])('kills only what it must, given %s', (_, all, established, killed) => {
    const files = {
      ...{ all, established, 'etc/subuid': 'ada:165536:65536\nmax:231072:65536\n', 'bin/id': 'true' },
      'bin/ss': 'case $* in *--all*) cat all ;; *) cat established ;; esac',
      'bin/systemctl': '[ "$3" = slurmctld ]',
      'bin/setpriv': 'echo "as $2 $(echo "$*" | sed "s/.* //")"',
    }
    const { stdout } = runOn(files, `set +e\n${script.replace(/^PATH=.*/m, '')}`)
    expect([...new Set(stdout.match(/(?<=^as ).*/gm))]).toEqual(killed)
  })
})

describe('the scripts of ssh and homes', () => {
  const cluster = {
    ...{ cluster: 'lab', name: 'head-0', service: 'head', cloud: 'site', hostKey: '0'.repeat(64) },
    ...{ createsHomes: true, replacesHostKey: true, knownHosts: [] },
    formerUsers: [{ name: 'eve', uid: 2003 }],
  }
  const resources = planSetup({ ...factsOf('debian-13'), cluster })
  const commands = resources.filter((one) => one.kind === 'command')
  const scriptOf = (command: string) => commands.find(({ name }) => name === command)?.argv[2] ?? 'false'
  const LOG = 'echo "$(basename "$0") $*" >>calls'
  const callsOf = (files: Record<string, string>, command: string) =>
    runOn({ calls: '', ...files }, `(set +e\n${scriptOf(command)}\n) >/dev/null; cat calls`).stdout

  test.each([
    ['2003', ['setpriv --reuid 2003', 'pkill -KILL --uid 2003', 'scancel --quiet 1']],
    ['1000', ['scancel --quiet 1']],
  ])("end only a former user's own processes and jobs, if her name has the ID %s", (uid, calls) => {
    const files = {
      ...Object.fromEntries(['setpriv', 'pkill', 'scancel'].map((name) => [`bin/${name}`, LOG])),
      ...Object.fromEntries(['loginctl', 'ps', 'systemctl'].map((name) => [`bin/${name}`, 'true'])),
      'etc/ssh/muster/former_users': 'eve 2003\n',
      'bin/id': `echo ${uid}`,
      'bin/pgrep': 'false',
      'bin/squeue': "printf '2003 1\\n2001 2\\n200 3\\n'",
    }
    expect(callsOf(files, 'end-access').match(/^setpriv \S+ \d+|^.+/gm)).toEqual(calls)
  })

  const REMOVAL = 'condor_rm -constraint JobStatus =!= 3 && stringListMember(Owner, "eve,mal,")\n'

  test.each([
    ['is running', { 'bin/pgrep': 'true' }, `${REMOVAL}0`],
    ['is only configured', { [CONDOR_CONFIG]: 'DAEMON_LIST = MASTER SCHEDD' }, `${REMOVAL}0`],
    ['does not respond', { 'bin/pgrep': 'true', 'bin/condor_q': 'false' }, '1'],
    ['is elsewhere', { [CONDOR_CONFIG]: 'DAEMON_LIST = MASTER STARTD' }, '0'],
  ])("remove only former users' HTCondor jobs, or fail, if the queue %s", (_, changes, result) => {
    const files = {
      ...Object.fromEntries(['id', 'systemctl', 'pgrep', 'sleep'].map((name) => [`bin/${name}`, 'false'])),
      ...{ calls: '', 'etc/ssh/muster/former_users': 'eve 2003\nmal 2004\n' },
      ...{ 'bin/condor_q': '[ $1 != -allusers ] || echo 7', 'bin/condor_rm': LOG, ...changes },
    }
    expect(runOn(files, `set +e; (${scriptOf('end-access')}); printf $? >>calls; cat calls`).stdout).toBe(result)
  })

  test("delete both halves of each user's cluster key, with only that user's rights", () => {
    const files = { 'etc/ssh/muster/keys/ada': '', 'etc/ssh/muster/keys/max': '', 'bin/runuser': LOG }
    const removal = (user: string) =>
      `runuser -u ${user} -- rm -f /home/${user}/${CLUSTER_KEY} /home/${user}/${CLUSTER_KEY}.pub\n`
    expect(callsOf(files, 'ssh-cluster-keys')).toBe(removal('ada') + removal('max'))
  })

  test.each([
    ['a user without one', USERS_GROUP.gid, {}, 'new 600\n'],
    ['a user who has one', USERS_GROUP.gid, { [CLUSTER_KEY]: 'kept', [`${CLUSTER_KEY}.pub`]: 'kept' }, 'kept 755\n'],
    ['another account', `${USERS_GROUP.gid}0`, {}, ''],
  ])('create a cluster key only if needed, given %s', (_, group, keys, result) => {
    const [script = 'false'] = resources.flatMap((one) =>
      one.kind === 'file' && one.path.endsWith('create_cluster_key') ? contentOf(one.content) : [],
    )
    const programs = { 'bin/id': `echo ${group}`, 'bin/getent': 'echo :::::.', 'bin/ssh-keygen': 'printf new >$7' }
    const print = `cat ${CLUSTER_KEY}; stat -c ' %a' ${CLUSTER_KEY}`
    const prepare = `umask 022; [ ! -e ${CLUSTER_KEY} ] || chmod 755 ${CLUSTER_KEY}`
    expect(runOn({ ...programs, ...keys }, `${prepare}; (${script}); ${print}`).stdout).toBe(result)
  })

  test('end the connections of a removed key, and those whose key is unknown', () => {
    const files = {
      'etc/ssh/muster/keys/ada': '',
      'etc/ssh/muster/known_keys': 'ada SHA256:kept\nada SHA256:removed\n',
      'bin/ssh-keygen': 'echo 256 SHA256:kept',
      'bin/pgrep': 'echo 1 2 3',
      'bin/journalctl': 'case $* in *=1) echo Accepted SHA256:kept ;; *=2) echo Accepted SHA256:removed ;; esac',
      'bin/pkill': LOG,
    }
    expect(callsOf(files, 'ssh-removed-keys')).toBe('pkill -KILL --parent 2\npkill -KILL --parent 3\n')
  })

  test.each([
    [false, 'kept'],
    [true, 'new'],
  ])("replace a volume's host key only on request: %s", (isReplaced, key) => {
    const files = {
      'volume/ssh/host_key': 'kept',
      'etc/ssh/muster/service_key': 'new',
      'etc/ssh/muster/host_key.source': 'volume/ssh/host_key',
      'bin/ssh-keygen': 'touch etc/ssh/muster/host_key.new-cert.pub',
    }
    const print = 'cat volume/ssh/host_key; stat -c " %a" etc/ssh/muster/host_key'
    expect(runOn(files, `set -- head ${isReplaced}\n${scriptOf('ssh-host-key')}\n${print}`).stdout).toBe(`${key} 600\n`)
  })

  test("share only the homes of the cluster's users, and overwrite none", () => {
    const files = {
      'etc/passwd': ['ada', 'max', 'ma'].map((name) => `${name}:x:1:1::home/${name}:/bin/sh\n`).join(''),
      ...{ 'home/ada/old': '', 'home/max/old': '', 'home/ma/old': '', 'shared/ada/thesis': '' },
      'bin/usermod': 'true',
    }
    const script = MOVE_HOMES.replaceAll(LOCAL_HOMES, 'local').replaceAll('/home/', 'home/')
    expect(runOn(files, `set -- shared ada max\n${script}find local/* shared -type f | sort`).stdout).toBe(
      'local/ma/old\nshared/ada/thesis\nshared/max/old\n',
    )
  })
})

test("HTCondor's queue loses only the jobs that exceed the share of a user who is no admin", () => {
  const users = ['ada', 'max', 'maxi'].map((name) => ({ name, uid: 2001, admin: name === 'ada', keys: [] }))
  const [guard = 'false'] = planUserLimits(users).flatMap((one) =>
    one.kind === 'file' && one.path === QUEUE_GUARD ? contentOf(one.content) : [],
  )
  // In this test, the share is 256 KiB.
  const script = guard
    .replaceAll('1048576', '1024')
    .replaceAll('/run/', '')
    .replace(/^PATH=.*/m, '')
  const job = (id: number, owner: string, kib: number) =>
    `101 0${id}.-1 Job Machine\n103 0${id}.-1 Owner "${owner}"\n103 ${id}.0 Env "${'x'.repeat(kib * 1024)}"\n`
  const log = [
    ...[job(1, 'ada', 300), job(2, 'max', 200), '102 2.0\n102 02.-1\n', job(9, 'max', 200), job(10, 'max', 100)],
    ...['103 10.0 Owner "ada"\n', job(11, 'maxi', 200), job(12, 'max', 10), job(13, 'ma', 300)],
  ]
  const files = { log: log.join(''), 'bin/condor_config_val': 'echo log', 'bin/condor_rm': 'echo "$@" >>removed' }
  const { root } = runOn(files, script)
  expect(readFileSync(join(root, 'removed'), 'utf8')).toMatch(/^-reason .* file\. 10\n-forcex 10\n$/)
})
