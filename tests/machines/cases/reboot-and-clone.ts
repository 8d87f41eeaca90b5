import assert from 'node:assert/strict'
import { lastPin } from '@muster/clouds/hypervisors/console-text.ts'
import { contextText, listed, logInAsUser, pair, publish, scriptRuns, startBaked } from '../scenes.ts'
import type { MachineCase } from './case.ts'

/** The identity belongs to the instance: it survives a reboot, but a disk clone does not inherit it. */
export const rebootAndClone: MachineCase = {
  key: 'd',
  title: 'a reboot repeats nothing and keeps the identity; a disk clone in another instance gets a new identity',
  async run(site, report) {
    await publish(site, 'case-d', contextText())
    const machine = await startBaked(site, { name: 'd', seed: { instanceId: 'instance-one' } })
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
