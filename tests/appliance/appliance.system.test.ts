import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { launchChromium, openPage } from '../browser/chromium.ts'
import { chooseContext, pairInPage, pasteContext, signUpInPage } from '../browser/page-actions.ts'
import { settingsOf, startRealVirtualBox } from '../hypervisors/real-virtualbox.ts'
import { outputOf, PROJECT_ROOT, startProgram } from '../program.ts'
import { type Coordinator, startCoordinator } from '../running/coordinator.ts'
import { freePort } from '../running/free-port.ts'
import { until } from '../until.ts'
import { type Appliance, testAppliance } from './build.ts'
import { SERVER_ADDRESS, startVm, type Vm } from './vm.ts'

const TIMEOUT_MS = 900_000
const PROMPT = /Coordinator: /
const run = async (program: string, ...args: readonly string[]) => (await outputOf(startProgram(program, args))).trim()

describe('the appliance', { tags: ['chromium', 'appliance'], timeout: TIMEOUT_MS }, () => {
  const resources = new AsyncDisposableStack()
  let folder: string
  let appliance: Appliance
  /** On loopback, where the browser can use it. */
  let coordinator: Coordinator
  /** Behind a proxy whose certificate is from a private authority. */
  let campus: Coordinator
  let port: number
  let tlsPort: number
  let page: Page
  let vm: Vm
  const first = { pin: '', hostKey: '', name: '' }

  const sshOptions = ['-F', 'none', '-oBatchMode=yes', '-oStrictHostKeyChecking=no', '-oUserKnownHostsFile=/dev/null']
  const ssh = (command: string) =>
    run('ssh', ...sshOptions, '-i', join(folder, 'key'), '-p', `${vm.sshPort}`, 'ann@127.0.0.1', command)

  async function identityOf({ serial, sshPort }: Vm) {
    const pin = await serial.pin()
    const [, name = ''] = await serial.expect(/Machine +(muster-[0-9a-f]{4})/)
    const scan = ['-T', '30', '-t', 'ed25519', '-p', `${sshPort}`, '127.0.0.1']
    const hostKey = await until(
      'sshd',
      async () => /AAAA\S+/.exec((await startProgram('ssh-keyscan', scan).ended).stdout)?.[0],
    )
    return { pin, name, hostKey }
  }

  /** Enters a line on the serial console, and returns what is printed until the next prompt. */
  async function enter(line: string): Promise<string> {
    const after = vm.serial.position()
    vm.serial.type(`${line}\r`)
    const [text] = await vm.serial.expect(/\n[\s\S]*Coordinator: /, { after, timeoutMs: 60_000 })
    return text.replaceAll(/\s+/g, ' ')
  }

  async function savePicture(name: string) {
    if (process.env['MUSTER_SCREENSHOTS'] !== undefined)
      await vm.screenshot(join(PROJECT_ROOT, `docs/images/${name}.png`))
  }

  beforeAll(async () => {
    appliance = await testAppliance()
    folder = resources.adopt(mkdtempSync('/tmp/muster-appliance-test-'), (path) => rmSync(path, { recursive: true }))
    const images = join(folder, 'images')
    mkdirSync(images)
    for (const file of [appliance.qcow2, appliance.ova]) copyFileSync(file, join(images, basename(file)))
    const configFile = join(folder, 'coordinator.ini')
    writeFileSync(configFile, `appliance-dir = ${images}\n`)
    await run('ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-f', join(folder, 'key'))
    const [certificate, key] = [join(images, 'ca.pem'), join(folder, 'tls.key')]
    const subject = ['-subj', '/CN=Campus', '-addext', `subjectAltName=IP:${SERVER_ADDRESS}`]
    await run(
      'openssl',
      'req',
      '-x509',
      '-newkey',
      'rsa:2048',
      '-nodes',
      ...subject,
      '-keyout',
      key,
      '-out',
      certificate,
    )

    const stop = async (started: { stop(): Promise<unknown> }) => void (await started.stop())
    ;[port, tlsPort] = [await freePort(), await freePort()]
    const publicUrl = `https://${SERVER_ADDRESS}:${tlsPort}`
    coordinator = resources.adopt(await startCoordinator({ port, configFile, hasMesh: false }), stop)
    campus = resources.adopt(await startCoordinator({ publicUrl, configFile, hasMesh: false }), stop)
    const listen = `OPENSSL-LISTEN:${tlsPort},bind=127.0.0.1,fork,verify=0,cert=${certificate},key=${key}`
    resources.adopt(startProgram('socat', [listen, `TCP:${new URL(campus.url).host}`]), stop)
    page = (await openPage(resources.use(await launchChromium()), coordinator.url)).page
    await signUpInPage(page, 'ann', 'a long and unusual passphrase')
  }, 2 * TIMEOUT_MS)
  afterAll(() => resources.disposeAsync())

  test('is under 500 MB, and its bill of materials has the agent and Debian', () => {
    for (const file of [appliance.qcow2, appliance.ova]) expect(statSync(file).size).toBeLessThan(500e6)
    const names = JSON.parse(readFileSync(appliance.sbom, 'utf8')).components.map(({ name }: { name: string }) => name)
    expect(names).toEqual(expect.arrayContaining(['muster-agent', 'node', 'libp2p', 'openssh-server', 'libc6']))
  })

  test('is downloaded from the pairing page, and boots with BIOS and without metadata or a network', async () => {
    await page.goto('/pair')
    const downloading = page.waitForEvent('download')
    await page.getByRole('link', { name: /^muster\.qcow2/ }).click()
    const image = join(folder, 'muster.qcow2')
    await (await downloading).saveAs(image)
    await run('cmp', image, appliance.qcow2)
    vm = resources.use(await startVm({ image, ports: [port, tlsPort], diskGiB: 14 }))
    await vm.setCable(false)
    await vm.serial.expect(PROMPT)
    expect(await enter(`http://${SERVER_ADDRESS}:${port}`)).toMatch(/no network address.*is not connected/)
    await vm.setCable(true)
    await until('an address', async () => !(await enter('')).includes('no network') || undefined, { everyMs: 2000 })
  })

  test('says what is wrong with an address, and asks again', async () => {
    expect(await enter('my server')).toContain('not a valid address')
    expect(await enter('muster.invalid')).toContain('Check the spelling')
    expect(await enter(`${SERVER_ADDRESS}:${tlsPort}`)).toContain('certificate is not trusted')
    expect(await enter(`http://localhost:${port}`)).toContain('this machine itself')
  })

  test('gets its coordinator from the keyboard, and shows its PIN', async () => {
    await vm.type(`http://${SERVER_ADDRESS}:${port}x\b\n`)
    await vm.serial.expect(/PIN +[A-Z]{4}-/, { timeoutMs: 120_000 })
    Object.assign(first, await identityOf(vm))
    await savePicture('appliance-pin')
  })

  test('is paired in the browser, and becomes a context', async () => {
    const key = readFileSync(join(folder, 'key.pub'), 'utf8').trim()
    await page.goto('/contexts/new')
    await page.getByLabel('Name', { exact: true }).fill('workstation')
    await pasteContext(
      page,
      `#cloud-config
users:
  - name: ann
    sudo: ALL=(ALL) NOPASSWD:ALL
    ssh_authorized_keys: ["${key}"]
timezone: Europe/Zurich
ntp:
  servers: [time.example.org]
`,
    )
    await page.getByRole('button', { name: 'Save version 1' }).click()
    await page.getByRole('heading', { level: 1, name: 'workstation' }).waitFor()
    await page.goto('/pair')
    await pairInPage(page, first.pin)
    await chooseContext(page, 'workstation')
    await page.getByRole('button', { name: 'Preview changes' }).click()
    await page.getByRole('button', { name: 'Apply', exact: true }).click({ timeout: 120_000 })
    const result = page.getByRole('region', { name: 'Result' })
    await result.waitFor({ timeout: 300_000 })
    expect(await result.getByRole('heading').first().textContent(), `${await result.textContent()}`).toBe('Applied')
  })

  test('is used over ssh: it has grown to its disk, and has no other way in', async () => {
    expect(await ssh('readlink /etc/localtime')).toContain('Europe/Zurich')
    // cloud-init carries out this key, although it did not run at boot.
    expect(await ssh('timedatectl show-timesync')).toContain('time.example.org')
    expect(await ssh('df -BG --output=size / | tail -n 1')).toBe('14G')
    expect(await ssh('systemctl --failed --plain --no-legend')).toBe('')
    expect(await ssh("sudo grep -v '^[^:]*:[*!]' /etc/shadow; sudo find /root /home -name authorized_keys")).toBe(
      '/home/ann/.ssh/authorized_keys',
    )
    expect(await ssh('sudo cat /dev/vcs')).toContain('This machine belongs to ann')
  })

  test('boots after a boot loader update, and never prompts again, even if its setting is lost', async () => {
    await using _stopped = vm
    await ssh("sudo dpkg-reconfigure grub-cloud-amd64 && sudo sed -i '/^coordinator/d' /etc/muster/agent.conf")
    const after = vm.serial.position()
    await ssh('sudo systemd-run --on-active=1 systemctl reboot')
    await vm.serial.expect(/Muster is not running[\s\S]*login: /, { after })
    expect(vm.serial.text().slice(after)).not.toMatch(PROMPT)
    expect(await ssh("hostname; systemctl list-units --no-legend 'muster-connect-*'")).toBe(first.name)
  })

  test('is imported by VirtualBox with its seed, and those disks boot with Secure Boot as another machine', async () => {
    const [served, plain] = [join(folder, 'muster.ova'), join(folder, 'images', basename(appliance.ova))]
    await run('curl', '-fsS', '-o', served, `${campus.url}/dist/appliance/muster.ova`)
    await using vbox = await startRealVirtualBox(folder)
    for (const [name, ova] of Object.entries({ served, plain })) {
      const { isOk, output } = await vbox.run('import', ova, '--vsys', '0', '--vmname', name, '--basefolder', folder)
      expect(isOk, output).toBe(true)
    }
    const settings = await settingsOf(vbox, 'served')
    expect(settings).toMatchObject({ memory: '4096', cpus: '2', nic1: 'nat', longmode: 'on', ioapic: 'on' })
    const attached = (ending: string) =>
      Object.values(settings).find((value) => value.endsWith(ending)) ?? `no ${ending}`
    await using second = await startVm({
      image: attached('.vmdk'),
      seed: attached('.iso'),
      ports: [tlsPort],
      isUefi: true,
    })
    const { pin, name, hostKey } = await identityOf(second)
    expect(second.serial.text()).not.toMatch(PROMPT)
    for (const value of [pin, name, hostKey]) expect(Object.values(first)).not.toContain(value)
  })
})
