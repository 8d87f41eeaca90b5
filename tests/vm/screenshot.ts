import { copyFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { MachineCase } from '../machines/cases/case.ts'
import type { Machine } from '../machines/machine.ts'
import { startBaked } from '../machines/scenes.ts'
import { PROJECT_ROOT } from '../program.ts'
import { until } from '../until.ts'

/** Folder of the images in the docs. */
const PICTURES = join(PROJECT_ROOT, 'docs/images')

/** Takes a screenshot of a machine that shows its PIN, in 80x25 text mode. */
export const screenshot: MachineCase = {
  key: 'screenshot',
  title: 'takes a screenshot of the console with its PIN, for docs/images/console.png',
  async run(site, report) {
    const machine = await startBaked(site, { name: 'muster-vm' })
    await machine.console().pin()
    report('the console shows a PIN')
    await machine.console().expect(/PIN [\s\S]*login: /)
    await takePicture(machine, 'console.png')
  },
}

async function takePicture(machine: Machine, name: string): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'muster-picture-'))
  try {
    let last = Buffer.alloc(0)
    // Two identical screenshots mean that drawing has finished. A blank screen compresses to almost nothing.
    await until('the screen to stop changing', async () => {
      const before = last
      await machine.screenshot?.(join(folder, name))
      last = readFileSync(join(folder, name))
      return last.length > 2_000 && last.equals(before) ? true : undefined
    })
    copyFileSync(join(folder, name), join(PICTURES, name))
  } finally {
    rmSync(folder, { recursive: true })
  }
}
