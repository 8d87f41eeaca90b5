import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { MIRROR_ADDRESS } from '../image/recipe.ts'
import { isAvailable } from '../needs/missing.ts'
import { PROJECT_ROOT } from '../program.ts'
import { cachedPackages, MIRRORS } from '../real-work/servers.ts'
import { TESTED_RELEASES } from '../run/variant.ts'
import { debianTree } from '../trees/debian-tree.ts'
import { WITH_APPTAINER } from '../trees/recipe.ts'
import { until } from '../until.ts'
import { CVMFS_SERVER, EL9_IMAGE, publishCvmfsStandIn } from './market/cvmfs-stand-in.ts'
import { jupyterWheels, useWheelsAt } from './market/jupyter-wheels.ts'
import { marketPackages } from './market/market-packages.ts'
import { BROWSER_PAGE, createResearcher, DRAWN_PATH, type Researcher, usageLine } from './market/researcher.ts'
import { KEYS, openVncViewer } from './market/vnc-viewer.ts'
import { type StockMachine, type StockOptions, startStockMachine } from './stock-machine.ts'

/*
 * Applies each market entry to a stock Debian, and then uses it from a laptop by following its usage lines. CernVM-FS
 * is a stand-in, and no vendor's repository or key is involved.
 */

vi.setConfig({ testTimeout: 1_800_000, hookTimeout: 1_800_000 })

/** Where the desktops' screenshots are left. */
const SCREENSHOTS = join(PROJECT_ROOT, '.cache/screenshots')
const LOGIN = /ssh \w+@[\d.]+$/
const IMAGE = '/srv/image'
const PASSWORD = 'unrelated words here'

/** A notebook cell that builds a library, since there is no PyPI here, and then installs and uses it. */
const CELL = `import getpass, subprocess, zipfile
with zipfile.ZipFile('muons-1-py3-none-any.whl', 'w') as wheel:
    wheel.writestr('muons.py', 'count = 42')
    wheel.writestr('muons-1.dist-info/METADATA', 'Metadata-Version: 2.1\\nName: muons\\nVersion: 1')
    wheel.writestr('muons-1.dist-info/WHEEL', 'Wheel-Version: 1.0')
    wheel.writestr('muons-1.dist-info/RECORD', '')
%pip install --no-index --find-links . muons
import muons
getpass.getuser(), subprocess.getoutput('sudo -n whoami'), muons.count`

/** A first command for each experiment, and what its stand-in prints. */
const EXPERIMENTS = [
  ['alice', 'lhc alienv q', 'VO_ALICE@O2::v1'],
  ['atlas', 'echo "setupATLAS; lsetup root; root" | lhc', 'ROOT of ATLAS'],
  ['lhcb', 'lhc lb-run --list DaVinci', 'v64r1'],
  ['root', 'lhc root "two  spaces"', 'two  spaces'],
  ['cms', 'SCRAM_ARCH=debianamd64_gcc12 lhc scram arch', 'el9_amd64_gcc12'],
] as const

/** Builds a container that calls itself AlmaLinux, from some of the machine's programs. */
const BUILD_IMAGE = `set -e
  mkdir -p ${EL9_IMAGE}/etc; cd ${EL9_IMAGE}
  for program in /bin/sh /bin/bash /bin/grep /bin/cat /bin/xrandr; do
    cp --parents $program $(ldd $program | grep -o '/[^ ]*') .
  done
  cp -r --parents /usr/lib/locale/C.utf8 .
  cp /bin/echo bin/root
  touch etc/passwd etc/group
  echo ID=almalinux > etc/os-release`

const install = (names: string) => `apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install --yes ${names}`

describe.each(TESTED_RELEASES)('the market on stock %s', { tags: ['nspawn-machines'] }, (release) => {
  let first: StockMachine
  let me: Researcher
  /** A section that replaces CERN's package repository with the stand-in's. */
  let cvmfs: string
  let key: string

  /** Boots a machine that no entry has touched. It is powered off at the end of the block. */
  async function fresh(name: string): Promise<StockMachine> {
    const stock = await first.addMachine(name)
    await stock.must(`echo '${MIRROR_ADDRESS} ${CVMFS_SERVER}' >> /etc/hosts`)
    await stock.must(`hostname ${name}; echo '127.0.1.1 ${name}' >> /etc/hosts`)
    // The agent is not installed here, so add the file through which its installation gives logins their environment.
    await stock.must('cp /opt/checkout/image-hooks/files/muster-environment.sh /etc/profile.d/')
    await stock.must('echo force-unsafe-io > /etc/dpkg/dpkg.cfg.d/fast')
    return { ...stock, [Symbol.asyncDispose]: () => stock.machine.cutPower() }
  }

  /** Gives a machine a conda mirror with Apptainer, and a container to run. */
  async function addApptainer(stock: StockMachine): Promise<void> {
    await stock.must(`set -e
      test -e /etc/resolv.conf || { rm -f /etc/resolv.conf; touch /etc/resolv.conf; }
      echo conda=${MIRRORS.conda} >/etc/muster-mirrors
      mkdir -p ${IMAGE}/bin ${IMAGE}/etc ${IMAGE}/.singularity.d/actions
      cd ${IMAGE}
      cp /mnt/apptainer/bin/busybox bin/
      ln -s busybox bin/sh; ln -s busybox bin/ls
      touch etc/passwd etc/group
      printf '#!/bin/sh\\nexec "$@"\\n' | install /dev/stdin .singularity.d/actions/exec`)
  }

  beforeAll(async () => {
    const binds: StockOptions['binds'] = isAvailable('conda')
      ? { '/mnt/apptainer': await debianTree(WITH_APPTAINER) }
      : {}
    first = await startStockMachine({ release, packages: marketPackages(release), binds })
    if (isAvailable('conda')) symlinkSync(join(await cachedPackages(), 'conda'), join(first.mirror.folder, 'conda'))
    me = await createResearcher(first)
    key = me.publicKey
    cvmfs = await publishCvmfsStandIn(first.mirror)
  })
  afterAll(() => first?.remove())

  test('script: sets the login message', async () => {
    const output = await me.apply(first, 'script', { parameters: { message: 'Hello' } })
    expect(await first.must(usageLine(output, /cat .*/))).toBe('Hello')
  })

  test('base-user: the user logs in with the key only, and can use sudo', async () => {
    await using stock = await fresh('user')
    const login = usageLine(await me.apply(stock, 'base-user', { parameters: { key } }), LOGIN)
    expect(await me.inShell(login, 'sudo -n whoami')).toBe('root')
    await me.apply(stock, 'base-user', { parameters: { key, password: PASSWORD } })
    expect(await me.inShell(login, 'sudo -n whoami || echo refused')).toBe('refused')
    expect(await me.inShell(login, `echo $EDITOR; echo '${PASSWORD}' | sudo -S whoami`)).toBe('nano\nroot')
    const { stderr } = await me.start(`${login} -o PubkeyAuthentication=no true`).ended
    expect(stderr).toContain('Permission denied (publickey).')
  })

  test('eessi: installs the client, and loads the modules', async () => {
    await using stock = await fresh('eessi')
    const output = await me.apply(stock, 'eessi', { parameters: { key }, sections: cvmfs })
    expect(await me.inShell(usageLine(output, LOGIN), usageLine(output, /eessi; .*/))).toBe('module avail')
  })

  test('jupyterlab: runs a notebook cell through ssh, with a token that is in no argument or log', async () => {
    await using stock = await fresh('jupyterlab')
    await stock.must(useWheelsAt(`${first.mirror.url}/wheels`))
    const withoutIndex = await me.tryApply(stock, 'jupyterlab', { parameters: { key } })
    expect(withoutIndex.stdout + withoutIndex.stderr).toMatch(/partly applied/i)
    symlinkSync(await jupyterWheels(release), join(first.mirror.folder, 'wheels'))
    await me.apply(stock, 'jupyterlab', { parameters: { key } })
    const output = await me.apply(stock, 'jupyterlab', { parameters: { key, port: '9999' } })
    const tunnel = me.start(usageLine(output, /ssh -N .*/))
    const { stdout: token } = await me.start(usageLine(output, /ssh \S+ cat .*/)).ended
    expect(token).toMatch(/^[0-9a-f]{32}$/)
    const client = join(import.meta.dirname, 'market/notebook-client.ts')
    const args = [client, usageLine(output, /http:\/\/localhost\S+/), CELL]
    const { stdout, stderr } = await stock.laptop.start(process.execPath, args, { stdin: token }).ended
    await tunnel.stop()
    expect(stderr).toBe('')
    expect(JSON.parse(stdout)).toEqual({
      withoutToken: 403,
      title: expect.stringContaining('JupyterLab'),
      scripts: [200],
      result: "('physicist', 'root', 42)",
    })
    expect(output + (await stock.must('ps -eww -o args; journalctl --no-pager'))).not.toContain(token)
    expect((await stock.run('runuser -u nobody cat /var/lib/jupyter/token')).stderr).toContain('Permission denied')
    expect(await stock.must('ss -Hltn "sport = 9999"')).toMatch(/^LISTEN.* 127\.0\.0\.1:9999 .*$/)

    await me.apply(stock, 'script')
    expect(await stock.must('ss -Hltn "sport = 9999"')).toBe('')
  })

  test('podman: a container runs without root, and outlives the login', async () => {
    await using stock = await fresh('podman')
    // The test machine is itself a container, which hides parts of /proc and /sys, and has no /dev/fuse or keyring.
    await stock.must(`set -e
      mkdir -p /run/whole/proc /run/whole/sys /etc/containers
      mount -t proc proc /run/whole/proc
      mount -t sysfs sysfs /run/whole/sys
      mknod -m 666 /dev/fuse c 10 229
      printf '[containers]\\nkeyring = false\\ndefault_sysctls = []\\n' > /etc/containers/containers.conf
      ${install('busybox-static')}`)
    const login = usageLine(await me.apply(stock, 'podman', { parameters: { key } }), LOGIN)
    const run = `tar -cC /usr bin/busybox | docker import - shell > /dev/null
      docker run --detach --name web --publish 8080:80 shell /bin/busybox httpd -f -h /bin > /dev/null
      docker run --rm --user 7 shell /bin/busybox id -u`
    expect(await me.inShell(login, run)).toBe('7')
    await stock.must('busybox wget -q -O - http://127.0.0.1:8080/busybox | cmp - /bin/busybox')
  })

  test('apptainer: a container runs without root, once conda-forge can be reached', { tags: ['conda'] }, async () => {
    await using stock = await fresh('apptainer')
    const values = { parameters: { key, folders: '/data:/mnt/data' } }
    const without = await me.tryApply(stock, 'apptainer', values)
    expect(without.code).not.toBe(0)
    const [log] = /\/\S+install-apptainer\.log/.exec(without.stdout + without.stderr) ?? []
    expect(await stock.must(`cat ${log}`)).toContain('Cannot download micromamba')
    await addApptainer(stock)
    await stock.must('mkdir /data; touch /data/events')
    const login = usageLine(await me.apply(stock, 'apptainer', values), LOGIN)
    expect(await me.inShell(login, `apptainer exec ${IMAGE} ls /mnt/data`)).toBe('events')
    const packed = `apptainer --silent build image.sif ${IMAGE} && apptainer --silent exec --unsquash image.sif ls /mnt/data`
    expect(await me.inShell(login, packed)).toBe('events')
  })

  describe('desktops', () => {
    let stock: StockMachine
    beforeAll(async () => {
      stock = await fresh('desktop')
      mkdirSync(SCREENSHOTS, { recursive: true })
    })
    afterAll(() => stock?.[Symbol.asyncDispose]())

    /** Opens the desktop as the usage lines say, and a terminal on it. */
    async function openDesktop(output: string) {
      const socket = join(me.folder, 'vnc')
      const succeeds = async (command: string) =>
        (await me.start(`${usageLine(output, LOGIN)} '${command}'`).ended).code === 0 || undefined
      const tunnel = me.start(usageLine(output, /ssh -N .*/).replace('5901', socket))
      const viewer = await until('the tunnel to open', () => openVncViewer(socket).catch(() => undefined))
      const openTerminal = async () =>
        (await succeeds('pgrep -u $USER -x xfce4-terminal')) ?? void viewer.press(KEYS.control, KEYS.alt, KEYS.t)
      await until('a terminal to open', openTerminal, { everyMs: 5000 })
      return {
        viewer,
        /** Types a line until it has created a file, because a terminal that is still starting loses keys. */
        type: (line: string, file: string) =>
          until(line, async () => (await succeeds(`test -s ${file}`)) ?? void viewer.typeLine(line), { everyMs: 3000 }),
        async saveScreenshot(name: string) {
          const { png, colors } = await viewer.screenshot()
          writeFileSync(join(SCREENSHOTS, `${name}-${release}.png`), png)
          expect(colors).toBeGreaterThan(200)
        },
        async [Symbol.asyncDispose]() {
          viewer[Symbol.dispose]()
          await tunnel.stop()
        },
      }
    }

    test('desktop: has the settings, sudo and a browser, and mentions ssh only with a key', async () => {
      const parameters = { screen: '1024x768', keyboard: 'de' }
      expect((await me.apply(stock, 'desktop', { parameters })).split('How to use it')[1]).not.toMatch(/ssh|vnc/)
      const output = await me.apply(stock, 'desktop', { parameters: { ...parameters, key } })
      await using desktop = await openDesktop(output)
      expect(desktop.viewer.size).toBe('1024x768')
      await desktop.type('sudo -n whoami > who; setxkbmap -query > keyboard', 'keyboard')
      expect(await me.inShell(usageLine(output, LOGIN), 'cat who keyboard')).toMatch(/^root\n.*layout: +de$/ms)

      writeFileSync(join(first.mirror.folder, 'index.html'), BROWSER_PAGE)
      desktop.viewer.typeLine(`exo-open ${first.mirror.url}/`)
      await until('the browser to draw a page', () =>
        first.mirror.requests().find((line) => line.endsWith(DRAWN_PATH)),
      ).finally(() => desktop.saveScreenshot('desktop'))
    })

    test('lhc-desktop: runs each experiment’s software in its container', { tags: ['conda'] }, async () => {
      await addApptainer(stock)
      await stock.must(install('--no-install-recommends x11-xserver-utils'))
      await stock.must(BUILD_IMAGE)
      let output = ''
      for (const [experiment, command, printed] of EXPERIMENTS) {
        output = await me.apply(stock, 'lhc-desktop', {
          parameters: { key, experiment, user: 'physicist', screen: '1152x720', keyboard: 'us' },
          sections: cvmfs,
        })
        expect(await me.inShell(usageLine(output, LOGIN), command), experiment).toBe(printed)
      }
      const inShell = (script: string) => me.inShell(usageLine(output, LOGIN), script)
      expect(await inShell('/cvmfs/cms.cern.ch/common/scram arch || echo not on Debian')).toBe('not on Debian')
      expect(await inShell('sh -lc true 2>&1; echo input | lhc cat; lhc exit 7; echo $?')).toBe('input\n7')

      await using desktop = await openDesktop(output)
      await desktop.type(`echo ready > ready; ${usageLine(output, /lhc$/)}`, 'ready')
      await desktop
        .type('xrandr > screen && scram list CMSSW > releases', 'releases')
        .finally(() => desktop.saveScreenshot('lhc-desktop'))
      expect(await inShell('cat releases screen')).toMatch(/^CMSSW_14_0_0\n.*current 1152 x 720/)

      await stock.must(`rm -r ${EL9_IMAGE}`)
      expect(await inShell('lhc true 2>&1; echo $?')).toMatch(/cannot open .*cmssw\/el9.*\n69$/)
    })

    test('desktop: is closed to other users, also runs on the screen after a reboot, and leaves with its context', async () => {
      await me.apply(stock, 'desktop', { parameters: { key, user: 'student', screen: '800x600' } })
      const asStranger = 'runuser -u nobody -- sh -c "ls /run/muster-desktop || setxkbmap -display :9 -query"'
      expect((await stock.run(asStranger)).code).not.toBe(0)
      expect(await stock.must('ss -Hltnp')).not.toMatch(/vnc/i)

      // A container has no graphics device, so LightDM gets a dummy one.
      await stock.must(`${install('xserver-xorg-video-dummy')}
      printf '[LightDM]\\nlogind-check-graphical=false\\n' > /etc/lightdm/lightdm.conf
      printf 'Section "Device"\\nIdentifier "d"\\nDriver "dummy"\\nVideoRam 16000\\nEndSection\\n' > /etc/X11/xorg.conf`)
      await stock.machine.shutDown()
      await stock.machine.start()
      await stock.booted()
      const panels = async () => (await stock.run('pgrep -c -u student -x xfce4-panel')).stdout === '2\n' || undefined
      await until('both desktops to start after a reboot', panels)
      expect(await me.inShell(`ssh student@${stock.machine.address}`, 'xrandr -display :0')).toContain(
        'current 800 x 600',
      )
      await me.apply(stock, 'script')
      expect(await stock.must('ss -Hlx')).not.toContain('/run/muster-desktop/vnc')
    })
  })

  /** Submits a shell command to HTCondor, and prints its output. */
  const condorJob = (command: string) => `set -e
      printf '#!/bin/sh\\n%s\\n' '${command}' > job; chmod +x job; rm -f log
      printf '%s\\n' executable=job output=out error=out log=log should_transfer_files=yes \\
        request_memory=64 queue > job.sub
      condor_submit job.sub > /dev/null
      condor_wait -wait 300 log > /dev/null; cat out`

  // The entries for Muster's own clusters are tested in whole clusters. Debian 12 has no HTCondor.
  if (release === 'trixie')
    test('batch-worker, squid-cache: a job of a pool that was set up by hand gets its software through the cache', {
      tags: ['conda'],
    }, async () => {
      await using cache = await fresh('cache')
      const proxy = usageLine(await me.apply(cache, 'squid-cache', { parameters: { size: '100' } }), /http:\S+:3128/)
      await using pool = await fresh('pool')
      const manager = pool.machine.address
      await pool.must(`set -e
        ${install('condor')}
        printf 'CONDOR_HOST = ${manager}\\nuse ROLE : CentralManager, Submit\\n' > /etc/condor/config.d/50-pool
        systemctl restart condor
        useradd --create-home ada`)
      const createToken = async () =>
        (await pool.run(`condor_token_create -identity condor@${manager}`)).stdout.trim() || undefined
      const parameters = { manager, token: await until('a token', createToken), proxy }
      await using worker = await fresh('batch-worker')
      await addApptainer(worker)
      await me.apply(worker, 'batch-worker', { parameters, sections: cvmfs })
      const job = await pool.run('runuser -l ada', {
        stdin: condorJob(`hostname; apptainer --silent exec --no-home ${IMAGE} ls /cvmfs/sft.cern.ch`),
      })
      expect(job).toMatchObject({ stdout: `${await worker.must('hostname')}\nlcg\n` })
      expect(first.mirror.requests().join()).toContain(`${cache.machine.address} /cvmfs/sft.cern.ch/`)
    })
})
