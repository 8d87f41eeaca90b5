import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { OwnedMachine } from '@muster/protocol/orders/owned-machine.ts'
import { createSeedImage } from '@muster/runtime/files/seed-image.ts'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { readLibrary } from '../library.ts'
import { outputOf, PROJECT_ROOT, startProgram } from '../program.ts'
import { signUp } from '../running/account.ts'
import { proposalOf } from '../running/claim.ts'
import { startCoordinator } from '../running/coordinator.ts'
import { freePort } from '../running/free-port.ts'
import { ownByPin, planAndApply } from '../running/own.ts'
import { runCellInBrowser } from '../stock-images/market/jupyter-page.ts'
import { jupyterWheels, useWheelsAt } from '../stock-images/market/jupyter-wheels.ts'
import { BROWSER_PAGE, DRAWN_PATH, usageLine } from '../stock-images/market/researcher.ts'
import { until } from '../until.ts'
import { applianceMirror, testAppliance } from './build.ts'
import { SERVER_ADDRESS, startVm, type Vm } from './vm.ts'

/*
 * Pairs the appliance, applies the README's two entries, and uses them as their usage lines say. Debian's packages and
 * PyPI's wheels are real, but come from a local mirror, which lacks the packages that are only recommended.
 */

const TIMEOUT_MS = 90 * 60_000
const PATIENTLY = { timeoutMs: 10 * 60_000, everyMs: 5000 }
const SCREENSHOTS = join(PROJECT_ROOT, '.cache/screenshots')

describe('the market on the appliance', {
  tags: ['chromium', 'qemu-machines', 'genimage', 'mcopy', 'mkdosfs'],
  timeout: TIMEOUT_MS,
}, () => {
  const resources = new AsyncDisposableStack()
  const stop = async (started: { stop(): Promise<unknown> }) => void (await started.stop())
  let folder: string
  let vm: Vm
  let machine: OwnedMachine
  let mirror: { readonly url: string; readonly log: () => string }

  /** Runs a printed ssh command. The VM's port is forwarded as they say, but from a free port. */
  function startSsh(line: string) {
    const options = `-F none -i ${folder}/key -oBatchMode=yes -oStrictHostKeyChecking=no -oUserKnownHostsFile=/dev/null`
    expect(line).toMatch(/^ssh -p 2222 /)
    return startProgram('sh', ['-c', line.replace('ssh -p 2222', `exec ssh ${options} -p ${vm.sshPort}`)])
  }

  /** @returns the usage lines */
  async function apply(entry: string, values: Readonly<Record<string, string>> = {}): Promise<string> {
    const parameters = { key: readFileSync(join(folder, 'key.pub'), 'utf8').trim(), ...values }
    const result = await planAndApply(machine, { ...proposalOf(entry, readLibrary(entry)), parameters })
    expect(result.summary.outcome, JSON.stringify(result)).toBe('applied')
    return (result.usage ?? []).map(({ text }) => text).join('\n')
  }

  beforeAll(async () => {
    const { qcow2: image } = await testAppliance()
    mkdirSync(SCREENSHOTS, { recursive: true })
    folder = resources.adopt(mkdtempSync('/tmp/muster-appliance-test-'), (path) => rmSync(path, { recursive: true }))
    await outputOf(startProgram('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', join(folder, 'key')]))

    const [port, mirrorPort, served] = [await freePort(), await freePort(), join(folder, 'served')]
    mkdirSync(served)
    symlinkSync(await applianceMirror(), join(served, 'debian'))
    symlinkSync(await jupyterWheels('trixie'), join(served, 'wheels'))
    writeFileSync(join(served, 'index.html'), BROWSER_PAGE)
    const serve = ['-m', 'http.server', '--protocol', 'HTTP/1.1', '--bind', '127.0.0.1', `${mirrorPort}`]
    const server = resources.adopt(startProgram('python3', serve, { cwd: served }), stop)
    mirror = { url: `http://${SERVER_ADDRESS}:${mirrorPort}`, log: () => server.stderr() }
    const coordinator = resources.adopt(await startCoordinator({ port, hasMesh: false }), stop)

    // Like a coordinator's seed, but it also names the mirror and allows for emulation.
    const prepare = `echo 'coordinator = http://${SERVER_ADDRESS}:${port}' >> /etc/muster/agent.conf
      rm -f /etc/apt/sources.list.d/*
      echo 'deb [trusted=yes] ${mirror.url}/debian trixie main' > /etc/apt/sources.list
      ${useWheelsAt(`${mirror.url}/wheels`)}
      sysctl kernel.randomize_va_space=0
      systemctl set-environment MUSTER_TIMEOUT_FACTOR=10`
    const config = { bootcmd: [prepare], apt: { preserve_sources_list: true } }
    const seed = join(folder, 'seed.iso')
    const files = { 'meta-data': 'instance-id: muster-appliance\n', 'user-data': '' }
    writeFileSync(
      seed,
      createSeedImage('cidata', { ...files, 'vendor-data': `#cloud-config\n${JSON.stringify(config)}` }),
    )
    vm = resources.use(await startVm({ image, seed, ports: [port, mirrorPort], isFullSize: true }))
    machine = await ownByPin(await signUp(coordinator.url), await vm.serial.pin(), TIMEOUT_MS)
  }, TIMEOUT_MS)
  afterAll(() => resources.disposeAsync())

  test('jupyterlab: a notebook runs in the browser of the host', async () => {
    const usage = await apply('jupyterlab', { port: `${await freePort()}` })
    resources.adopt(startSsh(usageLine(usage, /^ssh .* -N .*/)), stop)
    const token = await outputOf(startSsh(usageLine(usage, /^ssh .* cat .*/)))
    const url = usageLine(usage, /^http:.*/)
    const visit = {
      url,
      token,
      screenshot: join(SCREENSHOTS, 'appliance-jupyterlab.png'),
      timeoutMs: PATIENTLY.timeoutMs,
    }
    expect(await runCellInBrowser('!echo $(whoami) $(sudo -n whoami)', visit)).toBe('physicist root')
  })

  test('desktop: it appears on the screen, where sudo and the browser work', async () => {
    const login = usageLine(await apply('desktop'), /^ssh -p \d+ \S+$/)
    const succeeds = async (command: string) => (await startSsh(`${login} '${command}'`).ended).code === 0 || undefined
    const openTerminal = async () => (await succeeds('pgrep -x xfce4-terminal')) ?? void (await vm.press('ctrl alt t'))
    const useSudo = async () => {
      if (await succeeds('test -e /typed')) return true
      // A terminal that opens while the session is still starting does not get the focus.
      await vm.press('alt tab')
      await vm.type('sudo touch /typed\n')
      return undefined
    }
    try {
      await until('a terminal to open', openTerminal, { ...PATIENTLY, everyMs: 15_000 })
      await until('sudo to run', useSudo, PATIENTLY)
      await vm.screenshot(join(SCREENSHOTS, 'appliance-terminal.png'))
      // It starts the same browser as the menu does.
      await vm.type(`exo-open ${mirror.url}\n`)
      await until('the browser to draw a page', () => mirror.log().includes(DRAWN_PATH) || undefined, PATIENTLY)
    } finally {
      await vm.screenshot(join(SCREENSHOTS, 'appliance-desktop.png'))
    }
  })
})
