import assert from 'node:assert/strict'
import { contextText, logInAsUser, pair, publish, scriptRuns } from '../scenes.ts'
import type { MachineCase } from './case.ts'

/** Covers an image that was not prepared for Muster. */
export const bootstrap: MachineCase = {
  key: 'b',
  title: 'a stock image with the generated user-data installs the agent, shows a PIN, and can be paired',
  async run(site, report) {
    await publish(site, 'case-b', contextText())
    const userData = await site.musterDone(['context', 'user-data'])
    const machine = await site.machine({ name: 'b', variant: 'stock', seed: { instanceId: 'instance-b', userData } })
    await machine.start()
    await machine.console().pin()
    report('the agent is installed and shows a PIN')
    await pair(site, machine, 'case-b')
    const shell = await logInAsUser(machine)
    assert.equal(await scriptRuns(shell), 1)
    assert.equal(await shell.run('ls /var/lib/muster-bootstrap 2>/dev/null | wc -l'), '0')
    await shell.logOut()
    await machine.shutDown()
    await machine.start()
    await machine.console().expect(/This machine belongs to alice/)
    report('the machine keeps its identity after a reboot')
  },
}
