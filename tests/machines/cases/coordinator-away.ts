import assert from 'node:assert/strict'
import { lastPin } from '@muster/clouds/hypervisors/console-text.ts'
import { startBaked } from '../scenes.ts'
import type { MachineCase } from './case.ts'

/** A machine that boots before its coordinator. */
export const coordinatorAway: MachineCase = {
  key: 'f',
  title: 'while the coordinator is down, the console explains why there is no PIN, and shows one when it is back',
  async run(site, report) {
    await site.coordinator.stop()
    try {
      const machine = await startBaked(site, { name: 'f' })
      await machine.console().expect(/cannot get a PIN[\s\S]*refused the connection[\s\S]*login: /)
      report('the console explains why there is no PIN')
      assert.equal(lastPin(machine.console().text()), undefined)
      await site.coordinator.start()
      await machine.console().pin()
    } finally {
      await site.coordinator.start()
    }
  },
}
