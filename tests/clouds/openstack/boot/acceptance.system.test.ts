import { cpSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { PROJECT_ROOT } from '../../../program.ts'
import { openMember } from './member.ts'

const SCRIPT = 'tests/acceptance/acceptance.ts'
const TIMEOUT_MS = 3 * 3_600_000

test(
  'a project member follows the tutorial on Debian 13, reboots head and gateway, and leaves nothing',
  async () => {
    await using stack = new AsyncDisposableStack()
    const { site, laptop } = await openMember(stack)
    cpSync(join(PROJECT_ROOT, dirname(SCRIPT)), join(laptop.home, dirname(SCRIPT)), { recursive: true })
    const before = await site.inventory()

    const acceptance = laptop.start(`MUSTER_TIMEOUT_FACTOR=10 exec node ${SCRIPT} --yes 2>&1`)
    acceptance.child.stdout?.on('data', (text) => process.stdout.write(text))
    const { code, stdout } = await acceptance.ended
    for (const name of readdirSync(laptop.home).filter((file) => file.startsWith('muster-report')))
      process.stdout.write(readFileSync(join(laptop.home, name)))
    expect(code).toBe(0)
    expect(stdout).toContain('wg (enforce)')
    // That is all that happens after `down`, so `down` has left only this volume.
    expect(stdout).toMatch(/Deleting acceptance-\w+\.home, which "muster down" has kept/)
    expect(await site.inventory()).toEqual(before)
  },
  TIMEOUT_MS,
)
