import { expect, test } from 'vitest'
import { agentPolicy } from '../../../src/drivers/ec2/infrastructure/agent-policy.ts'

test("no statement lets a gateway launch from the account's own snapshots", () => {
  const scope = { partition: 'aws', account: '123', region: 'eu-west-1', gateway: 'gw', subnets: [], groups: [] }
  const { Statement } = agentPolicy(scope) as { Statement: { Resource: string[] }[] }
  expect(Statement.filter(({ Resource }) => Resource.join().includes('snapshot'))).toMatchObject([
    { Condition: { StringNotEquals: { 'ec2:Owner': '123' } } },
  ])
})
