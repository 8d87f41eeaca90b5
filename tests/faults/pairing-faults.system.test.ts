import { expect, onTestFinished, test } from 'vitest'
import { signUp } from '../running/account.ts'
import { startMachine } from '../running/agent.ts'
import { proposalOf } from '../running/claim.ts'
import { startCoordinator } from '../running/coordinator.ts'
import { ownByPin, planAndApply } from '../running/own.ts'
import { until } from '../until.ts'

const CONTEXT = '[amiconfig]\nplugins=hostname\n[hostname]\nhostname=paired\n'

// tests/pairing has the faults before and during pairing, in virtual time.
test('a coordinator that is killed after pairing still knows the machine, which reports again', {
  timeout: 180_000,
}, async () => {
  const coordinator = await startCoordinator()
  onTestFinished(() => coordinator.stop())
  const person = await signUp(coordinator.url)
  const machine = startMachine(coordinator.url)
  onTestFinished(() => machine.stop())
  const reportsItsContext = () =>
    until('the machine to report its context', async () => {
      const [listed] = (await person.api.machines.list()).items
      return listed?.isOnline === true && listed.status.context?.name === 'small' ? true : undefined
    })

  const { summary } = await planAndApply(await ownByPin(person, await machine.pin()), proposalOf('small', CONTEXT))
  expect(['applied', 'unchanged']).toContain(summary.outcome)
  await reportsItsContext()

  await coordinator.kill()
  await machine.shows(/Cannot report to the coordinator/i, 60_000)
  await coordinator.start()
  await machine.shows(/Reporting to the coordinator works again/i, 60_000)
  await reportsItsContext()
})
