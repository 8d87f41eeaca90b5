import { sampleDeployment } from '@muster/cloud-agent/simulator/sample-deployment.ts'
import { budgetMismatch } from '@muster/clusters/costs/budget.ts'
import { expect, test } from 'vitest'
import { scalingTargetReport } from '../../src/coordinator-sync/scaling-report.ts'

test("reports what blocks workers, based on their flavor's price, before the head requests more", () => {
  const deployment = sampleDeployment({
    machines: [{ service: 'worker', cloud: 'here', count: 0, flavor: 'small', image: 'debian' }],
  })
  const target = { service: 'worker', count: 3, why: ['no job needs a worker'] }
  const flavors = [{ id: 'large' }, { id: 'small', price: { amount: 1, currency: 'EUR' } }]
  const reportWith = (currency: string) =>
    scalingTargetReport(deployment, target, flavors, {
      suspensionOf: (_cluster, _service, price) => budgetMismatch({ amount: 5, currency, per: 'day' }, price),
    })
  expect(reportWith('EUR')).toStrictEqual(target)
  expect(reportWith('USD')).toEqual({ ...target, blockedReason: expect.stringContaining('prices here are in EUR') })
})
