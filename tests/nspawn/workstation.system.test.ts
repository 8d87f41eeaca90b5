import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { CONTAINERS } from '../image/container-base.ts'
import { startDebianProxy } from '../machines/debian-proxy.ts'
import {
  type DriveRuntime,
  driveRuntime,
  HOST_STATE,
  INSTANCE,
  inInstance,
  runtimeFiles,
} from '../machines/drive-runtime.ts'
import { startWorkstation, type Workstation } from '../machines/workstation.ts'
import { createLab, type LabHost } from '../rig/lab.ts'
import { isVariant } from '../run/variant.ts'
import { until } from '../until.ts'

vi.setConfig({ testTimeout: 900_000, hookTimeout: 900_000 })

const USER_DATA = `#cloud-boothook
echo booted >>/var/lib/boots; sync /var/lib/boots; echo 'the launch script has run'
systemd-run --no-block --unit=echo python3 -c "
import socket
udp = socket.socket(type=socket.SOCK_DGRAM); udp.bind(('', 51820))
while True: udp.sendto(*udp.recvfrom(99))"`
/** Resolves every name to 203.0.113.7 on a loopback address, and serves HTTP on another. */
const LOOPBACK_SERVICES = `systemd-run --unit=resolver python3 -c "
import socket
udp = socket.socket(type=socket.SOCK_DGRAM); udp.bind(('127.0.0.53', 53))
while True:
    query, client = udp.recvfrom(512)
    udp.sendto(query[:2] + bytes.fromhex('81800001000100000000') + query[12:] + bytes.fromhex('c00c00010001000000000004cb007107'), client)"
systemd-run --unit=private python3 -m http.server --bind 127.0.0.1 8000
echo 'nameserver 127.0.0.53' >/etc/resolv.conf`
const NVIDIA_SMI = `#!/bin/sh
[ ! -e /run/driver-upgraded ] || { echo 'Failed to initialize NVML: Driver/library version mismatch'; exit 18; }
printf 'GPU 00000000:0%s:00.0\\n    Product Name : Tesla T4\\n    Minor Number : %s\\n' 1 0 2 1`
/** The devices are /dev/full under other names. */
const ADD_GPUS = `for number in 0 1; do mknod -m 666 /dev/nvidia$number c 1 7; done
cat >/usr/bin/nvidia-smi <<'END'\n${NVIDIA_SMI}\nEND\nchmod +x /usr/bin/nvidia-smi`
/** Starts a unit like systemd-suspend.service, in the way that logind does. */
const SUSPEND = `printf '[Unit]\\nDefaultDependencies=no\\nRequires=sleep.target\\nAfter=sleep.target\\n[Service]\\nExecStart=sleep 900\\n' \\
  >/run/systemd/system/suspend.service
systemctl start --job-mode=replace-irreversibly suspend`

if (isVariant('bare-workstation'))
  test('a bare workstation gets its packages and Debian 13 through its proxy', { tags: ['workstations'] }, async () => {
    await using stack = new AsyncDisposableStack()
    const lab = createLab([{ name: 'office' }])
    stack.defer(lab.remove)
    const useProxy = startDebianProxy(stack, lab.addHost('office', 'proxy'))
    const workstation = await startWorkstation(stack, lab.addHost('office', 'desktop'), {
      installed: [],
      binds: await runtimeFiles(),
    })
    await workstation.must(useProxy)
    const runtime = driveRuntime(workstation.must, { diskGiB: 2 })
    const accounts = await workstation.must('cat /etc/passwd /etc/nsswitch.conf')
    expect((await runtime('survey')).steps).toEqual(
      expect.arrayContaining(['Install the package systemd-container', `Download Debian 13 into ${CONTAINERS}`]),
    )
    await workstation.must(`! command -v systemd-nspawn && ! test -e ${CONTAINERS}`)
    for (const method of ['prepare', 'create', 'start'] as const) await runtime(method)
    expect((await runtime('survey')).steps).toEqual([])
    expect(await workstation.must('cat /etc/passwd /etc/nsswitch.conf')).toBe(accounts)
    const install = inInstance('systemctl is-system-running --wait && apt-get -qq install rsync && rsync --version')
    await until('a package in the container', () => workstation.must(install).catch(() => undefined))
  })
else
  describe('a container on a workstation behind NAT', { tags: ['workstations'] }, () => {
    const stack = new AsyncDisposableStack()
    let workstation: Workstation
    let runtime: DriveRuntime
    let neighbor: LabHost
    let server: LabHost
    let before: string

    const inside = (script: string) => workstation.must(inInstance(script))
    const eventually = (script: string) => until(script, () => inside(script).catch(() => undefined))
    const start = async () => {
      await runtime('start')
      await eventually('systemctl is-active multi-user.target')
    }
    const isRunning = async () => (await runtime('list'))[0]?.isRunning

    beforeAll(async () => {
      const lab = createLab([{ name: 'home', isBehindNat: true }, { name: 'internet' }])
      stack.defer(lab.remove)
      server = lab.addHost('internet', 'server')
      server.start('socat', ['TCP-LISTEN:80,fork', 'SYSTEM:echo hello'])
      workstation = await startWorkstation(stack, lab.addHost('home', 'desktop'), {
        containerPackages: [],
        binds: await runtimeFiles(),
      })
      neighbor = lab.addHost('home', 'neighbor')
      runtime = driveRuntime(workstation.must, { diskGiB: 2, gpus: [1] })
      await workstation.must(`${LOOPBACK_SERVICES}\n${ADD_GPUS}\nuseradd --create-home --uid 2001 emmy`)
      before = await workstation.must(HOST_STATE)
    })
    afterAll(() => stack.disposeAsync())

    test('the survey reports what is lent, and an account that collides', async () => {
      expect(await runtime('survey', { uids: [2000] })).toMatchObject({
        capacity: { diskGiB: 2, gpus: { count: 1, model: 't4' } },
        ...{ steps: [], problems: [], takenUids: [2001], address: workstation.address },
      })
      expect((await runtime('survey', { uids: [2001] })).problems[0]?.message).toContain('emmy has uid 2001')
    })

    test('an instance boots its launch script, and every call can be repeated', async () => {
      await workstation.must(`mkdir -p ${CONTAINERS}/instances/${INSTANCE}/root`)
      for (const method of ['prepare', 'create', 'create', 'start'] as const)
        await runtime(method, { userData: USER_DATA })
      await start()
      expect(await runtime('list')).toEqual([{ name: INSTANCE, isRunning: true, isOutdated: false }])
      expect(await inside('hostname; cat /var/lib/boots; systemctl is-system-running --wait')).toBe(
        `${INSTANCE}\nbooted\nrunning`,
      )
      expect(await runtime('console')).toContain('the launch script has run')
    })

    test("it reaches the internet and the host's resolver, but not the host's loopback interface", async () => {
      expect(await inside(`bash -c 'cat </dev/tcp/${server.address}/80'`)).toBe('hello')
      expect(await inside('getent ahostsv4 example.org')).toContain('203.0.113.7')
      await workstation.must('curl --fail --silent 127.0.0.1:8000')
      for (const address of ['127.0.0.1', '192.0.0.1', workstation.address])
        await inside(`! curl --max-time 3 ${address}:8000`)
    })

    test("a neighbor reaches its WireGuard port at the host's address, also after pasta was killed", async () => {
      expect(await inside('cat /run/muster-host/address')).toBe(workstation.address)
      const echo = async () =>
        (await neighbor.start('socat', ['-', `UDP:${workstation.address}:51820`], { stdin: 'ping' }).ended).stdout ||
        undefined
      expect(await until('an echo', echo)).toBe('ping')
      await workstation.must(`kill -KILL $(pgrep --parent $(systemctl show -P MainPID ${INSTANCE}) ld-linux)`)
      expect(await until('an echo', echo)).toBe('ping')
      expect((await runtime('survey')).warnings.join()).not.toContain('51820')
    })

    test("a job cannot fill the host's disk", async () => {
      const usedMiB = async () => Number.parseInt(await workstation.must(`du -sm ${CONTAINERS}/instances`), 10)
      expect(await inside('fallocate -l 3G /var/large 2>&1; rm /var/large')).toContain('No space left')
      expect(Math.abs((await usedMiB()) - 2048)).toBeLessThan(10)
    })

    test('it has only the GPU that is lent, and boots without it once the driver is broken', async () => {
      await workstation.must('systemctl daemon-reload')
      expect(await inside('ls /dev/nvidia*; : </dev/nvidia1 && nvidia-smi >/dev/null')).toBe('/dev/nvidia1')
      await workstation.must('touch /run/driver-upgraded')
      await runtime('stop')
      await start()
      await inside('! test -e /dev/nvidia1')
      expect((await runtime('list'))[0]?.isOutdated).toBe(true)
      expect((await runtime('survey')).warnings.join()).toContain('version mismatch')
    })

    test('it stops before the host sleeps, and does not start until the host is awake', async () => {
      await inside(`systemd-run --unit=job --property='ExecStopPost=touch /var/lib/signaled' sleep 900`)
      await workstation.must(SUSPEND)
      expect(await isRunning()).toBe(false)
      await runtime('start')
      expect(await isRunning()).toBe(false)
      await workstation.must('systemctl is-active suspend && systemctl stop suspend sleep.target')
      await start()
      await inside('test -e /var/lib/signaled')
    })

    test('after a power cut, it keeps its disk and waits to be started', async () => {
      await workstation.cutPower()
      await workstation.boot()
      expect(await isRunning()).toBe(false)
      await start()
      expect(await inside('wc -l </var/lib/boots')).toBe('4')
    })

    test('after its deletion, the host is as before', async () => {
      for (const method of ['delete', 'delete', 'release', 'release'] as const) await runtime(method)
      expect(await workstation.must(`ls -A ${CONTAINERS}/instances; ls ${CONTAINERS}`)).toBe('instances')
      expect(await workstation.must(HOST_STATE)).toBe(before)
    })
  })
