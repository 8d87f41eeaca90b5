import { Secret } from '@muster/protocol/secret.ts'
import { decodeConfigText } from '@muster/runtime/config/config.ts'
import { expect, test } from 'vitest'
import { DRIVERS } from '../../../src/drivers/drivers.ts'
import { EC2_FIELDS } from '../../../src/drivers/ec2/ec2-settings.ts'
import { runInstancesRequest } from '../../../src/drivers/ec2/run-request.ts'
import { securityGroupLists } from '../../../src/drivers/settings/guest-settings.ts'

const SHARED = 'region = eu-west-1\nflavors = t3.small\nsecurity_groups = sg-own'
const settingsOf = (text: string) => decodeConfigText(text, 'agent.conf', EC2_FIELDS)

test("guests' machines get the owner's security groups only if she says so", () => {
  const settings = settingsOf(`${SHARED}\nguest_security_groups = sg-guests`)
  const groupsFor = (isGuest: boolean, configured = settings) => {
    const machine = { flavor: 't3.small', image: 'ami-1', userData: new Secret(''), isPublic: false, isSpot: false }
    const request = {
      ...machine,
      tags: { name: 'n', agent: 'a' },
      isGuest,
      reservation: undefined,
      reserve: async () => undefined,
    }
    return runInstancesRequest(request, {}, configured).NetworkInterfaces?.[0]?.Groups
  }
  expect([groupsFor(false), groupsFor(true)]).toEqual([['sg-own'], ['sg-guests']])
  expect(() => groupsFor(true, settingsOf(SHARED))).toThrow('accepts no guests')
  const inherited = settingsOf(`${SHARED}\nguest_security_groups = inherit`)
  expect(groupsFor(true, inherited)).toEqual(['sg-own'])
  expect(securityGroupLists(inherited)).toEqual([['security_groups', ['sg-own']]])
  expect(DRIVERS.get('ec2')?.guestNotice(settings)).toBeUndefined()
  expect(DRIVERS.get('ec2')?.guestNotice(settingsOf(SHARED))?.hint).toContain('guest_security_groups')
})
