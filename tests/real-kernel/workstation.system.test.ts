import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { BASE } from '@muster/vm-agent/host/container/base-image.ts'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { CONTAINERS } from '../image/container-base.ts'
import { testImage } from '../image/test-image.ts'
import {
  type DriveRuntime,
  driveRuntime,
  HOST_STATE,
  INSTANCE,
  inInstance,
  runtimeFiles,
} from '../machines/drive-runtime.ts'
import { freePort } from '../running/free-port.ts'
import { until } from '../until.ts'
import { createGuest, type Guest, HOST_ADDRESS } from './guest.ts'
import { startWorkstationGuest } from './workstation-guest.ts'

vi.setConfig({ testTimeout: 1_800_000, hookTimeout: 3_600_000 })

const WAITING = { timeoutMs: 300_000, everyMs: 1_000 }
/** Only for this test's two machines. */
const KEYS = { head: `${'h'.repeat(42)}A=`, worker: `${'w'.repeat(42)}A=` }
const AS_ADA = 'setpriv --reuid=2001 --regid=2001 --clear-groups'

const MOUNT_HOME = 'mount -t nfs -o vers=4.2,hard 198.18.0.1:/ /home'
const LARGE_FILE_MIB = 64

function renderLink(self: keyof typeof KEYS, peer: keyof typeof KEYS, address: string, options: string): string {
  return `ip link add muster0 mtu 1280 up type wireguard; ip address add ${address}/15 dev muster0
echo ${KEYS[self]} | wg set muster0 private-key /dev/stdin peer $(echo ${KEYS[peer]} | wg pubkey) allowed-ips 198.18.0.0/15 ${options}`
}

const serveHome = (port: number) => `set -e; ${renderLink('head', 'worker', '198.18.0.1', '')}
wg set muster0 listen-port ${port}
install -d -o 2001 /srv/home; echo '/srv/home 198.18.0.0/15(rw,fsid=0,no_subtree_check)' >/etc/exports
printf '[nfsd]\\nvers3=n\\ngrace-time=10\\nlease-time=30\\n' >/etc/nfs.conf; systemctl start nfs-server`

describe("a container on a workstation with Debian 12's kernel", { tags: ['qemu-machines', 'debootstrap'] }, () => {
  const stack = new AsyncDisposableStack()
  let head: Guest
  let workstation: Guest
  let runtime: DriveRuntime
  let before: string
  let workerLink: string

  const inside = (script: string) => workstation.must(inInstance(script))
  const succeeds = (guest: Guest, script: string) =>
    until(script, async () => (await guest.run(script)).code === 0 || undefined, WAITING)
  const secondsOf = async (work: Promise<unknown>) => {
    const startedAt = systemClock.monotonic()
    await work
    return (systemClock.monotonic() - startedAt) / 1000
  }
  const stop = () => secondsOf(workstation.must(`systemctl stop ${INSTANCE}`))
  const silenceHead = () => head.must('ip link set muster0 down')
  /** `sync` cannot be killed, so it runs in the background. */
  const syncsWithin = async (seconds: number) => {
    const script = `done=$(mktemp -u); (sync; touch $done) >/dev/null 2>&1 &
for _ in $(seq ${seconds}); do sleep 1; test -e $done && exit; done; exit 1`
    return (await workstation.run(script)).code === 0
  }

  /** Boots the container, and starts a job that keeps a file in the home dirty. It notes a SIGTERM on the local disk. */
  async function startWriter(silenceTimeoutSeconds = 600): Promise<void> {
    await head.must('ip link set muster0 up; rm -f /srv/home/log')
    await runtime('start', { settings: { silenceTimeoutSeconds } })
    await succeeds(workstation, inInstance('systemctl is-active basic.target && ip link show muster0'))
    await inside(`set -e; ${MOUNT_HOME}
systemd-run ${AS_ADA} bash -c 'trap "echo signal >>/var/tmp/signals; exit" TERM; exec 3>/home/log; while echo line >&3; do : >/dev/shm/written; sleep 0.5; done & wait'`)
    // The file exists on the head before the job's first write.
    await succeeds(workstation, inInstance('test -e /dev/shm/written'))
  }

  beforeAll(async () => {
    const folder = mkdtempSync(join(tmpdir(), 'muster-kernel-'))
    stack.defer(() => rmSync(folder, { recursive: true, force: true }))
    const image = await testImage('stock', { installed: ['nfs-kernel-server', 'wireguard-tools'], hasDisk: true })
    workstation = await startWorkstationGuest(stack, 'stock', { copies: await runtimeFiles() })
    const publicPort = await freePort()
    head = await createGuest({
      image,
      folder: join(folder, 'head'),
      name: 'head',
      number: 10,
      subnetPort: await freePort(),
      userData: '',
      publicPort,
    })
    stack.defer(head.cutPower)
    head.start()
    await Promise.all([
      succeeds(head, 'true').then(() => head.must(serveHome(publicPort))),
      succeeds(workstation, 'systemctl is-active nftables'),
    ])
    runtime = driveRuntime(workstation.must, { cpus: 3, memoryMiB: 700, diskGiB: 2 })
    before = await workstation.must(HOST_STATE)
    const endpoint = `endpoint ${HOST_ADDRESS}:${publicPort} persistent-keepalive 5`
    workerLink = renderLink('worker', 'head', '198.18.0.2', endpoint)
    await runtime('create', { userData: workerLink })
    await startWriter()
  })
  afterAll(() => stack.disposeAsync())

  test('the survey finds no problem, and prints the command that opens the firewall', async () => {
    const { problems, warnings } = await runtime('survey')
    expect(problems).toEqual([])
    expect(warnings).toEqual([expect.stringContaining('sudo nft insert rule inet filter input udp dport 51820 accept')])
  })

  test('Slurm and other programs see the threads and the memory that are lent, and get no more', async () => {
    expect(await inside('slurmd -C')).toContain(' CPUs=3 ')
    const inUnit = (script: string) => inside(`systemd-run --quiet --wait --pipe sh -c '${script}' || echo failed`)
    expect(await inUnit('nproc; getconf _NPROCESSORS_ONLN; cat /sys/fs/cgroup/memory.max')).toBe(
      `3\n3\n${700 * 2 ** 20}`,
    )
    expect(await inUnit('taskset -c 3 true 2>/dev/null')).toBe('failed')
    expect(await inUnit('dd if=/dev/zero of=/dev/null bs=800M count=1')).toBe('Killed\nfailed')
    expect(await workstation.must('dmesg')).toMatch(/CONSTRAINT_MEMCG.*task=dd/)
  })

  test('a stop signals the job, and its last line reaches the home', async () => {
    expect(await stop()).toBeLessThan(30)
    await head.must('test -s /srv/home/log')
    await startWriter()
    expect(await inside('cat /var/tmp/signals')).toBe('signal')
  })

  test("with a silent head, a stop signals the job, ends within a minute, and frees the host's sync", async () => {
    await silenceHead()
    // The shell flushes each line, so nothing waits for the head until the job writes its next one.
    await succeeds(workstation, 'ps -u 2001 -o stat= | grep ^D')
    expect(await syncsWithin(10)).toBe(false)
    expect(await stop()).toBeLessThan(60)
    expect(await syncsWithin(10)).toBe(true)
    await succeeds(workstation, '! ps -e -o stat= | grep ^D')
    await startWriter(20)
    expect(await inside('cat /var/tmp/signals')).toBe('signal\nsignal')
  })

  test('a container whose head stays silent stops by itself, even after a lazy unmount, and writes no more', async () => {
    await succeeds(workstation, `test -e /run/${INSTANCE}/pin`)
    await silenceHead()
    await inside('umount --lazy --no-canonicalize --internal-only /home')
    await succeeds(workstation, `! test -e /run/${INSTANCE}`)
    expect(await syncsWithin(10)).toBe(true)
    expect(await runtime('console')).toContain('The NFS server has been silent for 20 s')
    await succeeds(workstation, '! ps -e -o stat=,uid= | grep -E "^D|2001"')
  })

  test('a job can write a large file to the home', async () => {
    const write = (file: string) => `${AS_ADA} dd if=/dev/zero of=${file} bs=1M count=${LARGE_FILE_MIB} conv=fsync`
    await head.must('ip link set muster0 up')
    // The host has neither WireGuard's tools nor those of NFS, so it borrows the base image's.
    const onHost = (script: string) =>
      workstation.must(`unshare --mount chroot ${CONTAINERS}/${BASE} sh -ec "$(cat <<'END'
mount -t proc proc /proc; mount -t devtmpfs dev /dev\n${script}\nEND\n)" 2>&1`)
    const plain = await onHost(
      `${workerLink}\n${MOUNT_HOME}; ${write('/home/plain')}; umount /home; ip link del muster0`,
    )
    await startWriter()
    const contained = await inside(`${write('/home/contained')} 2>&1`)
    expect(await head.must('stat -c %s /srv/home/contained')).toBe(`${LARGE_FILE_MIB * 2 ** 20}`)
    const speedOf = (output: string) => /[\d.]+ \w+\/s/.exec(output)?.[0]
    process.stdout.write(`Writing to the home: ${speedOf(contained)} in the container, ${speedOf(plain)} without\n`)
    await stop()
  })

  test('the host shuts down within a minute although the head is silent, and is as before once it has left', async () => {
    await startWriter()
    await silenceHead()
    await workstation.run('systemctl poweroff --no-block')
    expect(await secondsOf(until('the power to go off', () => !workstation.isOn() || undefined, WAITING))).toBeLessThan(
      60,
    )
    await workstation.cutPower()
    workstation.start()
    await succeeds(workstation, 'systemctl is-active nftables')
    await runtime('delete')
    await runtime('release')
    expect(await workstation.must(HOST_STATE)).toBe(before)
  })
})
