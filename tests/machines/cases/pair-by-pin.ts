import assert from 'node:assert/strict'
import { contextText, logInAsUser, pair, publish, scriptRuns, startBaked, USER } from '../scenes.ts'
import type { MachineCase } from './case.ts'

/** Number of wrong attempts after which a machine replaces its PIN. */
const WRONG_TRIES = 3

/** Covers the path from an image without user-data to the owner logging in. */
export const pairByPin: MachineCase = {
  key: 'a',
  title: 'a baked image without user-data shows a PIN above its login prompt, and can be paired and configured',
  async run(site, report) {
    await publish(site, 'case-a', contextText())
    const machine = await startBaked(site, { name: 'a' })
    const console = machine.console()
    const pin = await console.pin()
    report('the console shows a PIN')
    await console.expect(new RegExp(`PIN {2}${pin}[\\s\\S]*login: `))

    const wrong = pin.slice(0, -1) + (pin.endsWith('B') ? 'C' : 'B')
    for (let tries = 0; tries < WRONG_TRIES; tries++) {
      assert.equal((await site.muster(['pair', wrong, '--context', 'case-a', '--yes'])).code, 75)
    }
    const next = await console.pin(pin)
    report('the console shows a new PIN after three wrong attempts')
    await console.expect(new RegExp(`PIN {2}${next}[\\s\\S]*login: `))

    await pair(site, machine, 'case-a')
    report('paired, and the context is applied')
    const shell = await logInAsUser(machine)
    assert.equal(await shell.run('id -un'), USER.name)
    assert.equal(await scriptRuns(shell), 1)
  },
}
