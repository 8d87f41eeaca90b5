import assert from 'node:assert/strict'
import { pair, publish } from '../scenes.ts'
import type { MachineCase } from './case.ts'

/** Covers clouds that accept only a script as user-data. It contains the same program as the cloud-config. */
export const bootstrapScript: MachineCase = {
  key: 'i',
  title: 'a stock image with the generated user-data script installs the agent, shows a PIN, and can be paired',
  async run(site, report) {
    await publish(site, 'case-i', '[amiconfig]\nplugins=cernvm\n\n[cernvm]\norganisations=ALICE\n')
    const userData = await site.musterDone(['context', 'user-data', '--format', 'script'])
    assert.match(userData, /^#!\/bin\/sh/)
    const machine = await site.machine({ name: 'i', variant: 'stock', seed: { instanceId: 'instance-i', userData } })
    await machine.start()
    await machine.console().pin()
    report('the agent is installed and shows a PIN')
    await pair(site, machine, 'case-i')
    await machine.shutDown()
    await machine.start()
    await machine.console().expect(/This machine belongs to alice/)
    report('the machine keeps its identity after a reboot')
  },
}
