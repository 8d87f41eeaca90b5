import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { DISTRIBUTIONS } from '@muster/contexts/distributions/distributions.ts'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { PROJECT_ROOT } from '../program.ts'
import { KEYS, openVncViewer } from '../stock-images/market/vnc-viewer.ts'
import { until } from '../until.ts'
import { type Computer, createComputer, SHARING_PACKAGES } from './computer.ts'

const SLOW_MS = 60 * 60_000
const PATIENTLY = { timeoutMs: 15 * 60_000, everyMs: 10_000 }
/** Far more than a text console has. */
const MIN_COLORS = 2000
const SCREENSHOTS = join(PROJECT_ROOT, '.cache/screenshots')
/** Ada's screen. It uses only an abstract socket, which belongs to her network namespace. */
const X_SERVER =
  'exec Xtigervnc -displayfd 1 -nolisten unix -geometry 1300x850 -rfbport -1 -rfbunixpath screen -SecurityTypes None'
/** Saves time under emulation. */
const PREPARE = 'sysctl kernel.randomize_va_space=0'

describe('a desktop in a local VM', { tags: ['own-computer', 'Xtigervnc', 'qemu-gui'], timeout: SLOW_MS }, () => {
  let computer: Computer
  const inVm = (command: string) => computer.run(`muster vm ssh desktop --root '${command}'`)

  beforeAll(async () => {
    const { desktop } = DISTRIBUTIONS['debian-12'].software
    const packages = [...SHARING_PACKAGES, 'firefox-esr', 'git', ...('packages' in desktop ? desktop.packages : [])]
    computer = await createComputer({ packages, hasGraphics: true })
    await computer.run('mkdir work')
  }, SLOW_MS)
  afterAll(() => computer?.[Symbol.asyncDispose]())

  test('comes up with one command', async () => {
    const server = computer.start(X_SERVER)
    const display = await until('the X server', () => server.stdout().trim() || undefined)
    const run = computer.start(`DISPLAY=:${display} exec muster vm run muster/desktop --cpus 1 --folder work`)
    const hasBooted = () => run.stderr().includes('Installing the agent') || run.child.exitCode !== null || undefined
    await until('the VM to boot', hasBooted, PATIENTLY)
    expect(run.child.exitCode, run.stderr()).toBeNull()
    await inVm(PREPARE)
    const { code, stdout, stderr } = await run.ended
    expect(code, stderr).toBe(0)
    expect(stdout).toContain('vncviewer 127.0.0.1:5901')
  })

  test('is open in a window, where she can work in her folder', async () => {
    using screen = await openVncViewer(join(computer.home, 'screen'))
    const isDrawn = async () => (await screen.screenshot()).colors > MIN_COLORS || undefined
    const hasShell = async () => (await inVm('pgrep --euid physicist --exact bash || true')) || undefined
    const type = async () => {
      if (existsSync(join(computer.home, 'work/typed'))) return true
      screen.click(400, 400)
      for (const key of [...Buffer.from('touch work/typed'), KEYS.return]) {
        // QEMU's keyboard buffers only eight keys, so she looks at the screen between them.
        await screen.screenshot()
        screen.press(key)
      }
      return undefined
    }
    try {
      await until('the desktop to be drawn', isDrawn, PATIENTLY)
      screen.press(KEYS.control, KEYS.alt, KEYS.t)
      await until('a terminal to open', hasShell, PATIENTLY)
      await until('the terminal to run a command', type, PATIENTLY)
    } finally {
      mkdirSync(SCREENSHOTS, { recursive: true })
      writeFileSync(join(SCREENSHOTS, 'desktop-window.png'), (await screen.screenshot()).png)
    }
  })

  test('is also at the VNC address', async () => {
    expect(await computer.run(`bash -c 'head -c 3 </dev/tcp/127.0.0.1/5901'`)).toBe('RFB')
  })
})
