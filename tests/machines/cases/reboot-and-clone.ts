import assert from 'node:assert/strict'
import { lastPin } from '@muster/clouds/hypervisors/console-text.ts'
import { contextText, listed, logInAsUser, pair, publish, scriptRuns, startBaked } from '../scenes.ts'
import type { MachineCase } from './case.ts'

/** Number of wrong attempts after which a machine replaces its PIN. */
const WRONG_TRIES = 3

/** The identity belongs to the instance: it survives a reboot, but a disk clone does not inherit it. */
export const rebootAndClone: MachineCase = {
  key: 'd',
  title:
    'a baked image is paired by the PIN above its login prompt; a reboot keeps its identity, and a clone gets a new one',
  async run(site, report) {
    await publish(site, 'case-d', contextText())
    const machine = await startBaked(site, { name: 'd', seed: { instanceId: 'instance-one' } })
    const console = machine.console()
    const pin = await console.pin()
    report('the console shows a PIN')
    await console.expect(new RegExp(`PIN {2}${pin}[\\s\\S]*login: `))

    const wrong = pin.slice(0, -1) + (pin.endsWith('B') ? 'C' : 'B')
    for (let tries = 0; tries < WRONG_TRIES; tries++) {
      assert.equal((await site.muster(['pair', wrong, '--context', 'case-d', '--yes'])).code, 75)
    }
    const next = await console.pin(pin)
    report('the console shows a new PIN after three wrong attempts')
    await console.expect(new RegExp(`PIN {2}${next}[\\s\\S]*login: `))

    await pair(site, machine, 'case-d')
    const before = await listed(site)
    await machine.shutDown()
    report('paired and shut down')

    await machine.start()
    await machine.console().expect(/This machine belongs to alice[\s\S]*login: /)
    assert.equal(lastPin(machine.console().text()), undefined, 'a paired machine shows no PIN')
    const shell = await logInAsUser(machine)
    assert.equal(await scriptRuns(shell), 1)
    await shell.logOut()
    assert.deepEqual(
      (await listed(site)).map(({ id }) => id),
      before.map(({ id }) => id),
    )
    report('the machine keeps its identity after a reboot')

    await machine.shutDown()
    const copy = await machine.clone({ name: 'd-copy', seed: { instanceId: 'instance-two' } })
    await copy.start()
    await copy.console().pin()
    assert.doesNotMatch(copy.console().text(), /This machine belongs to alice/)
    report('the clone is unpaired and shows its own PIN')
    await machine.start()
    await machine.console().expect(/This machine belongs to alice/)
  },
}
