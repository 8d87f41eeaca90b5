import { describe, expect, it } from 'vitest'
import type { MeshRecord } from '../../src/records/record.ts'
import { RECORD_KINDS } from '../../src/records/record-codec.ts'
import { ALLOWED_KINDS, mayPublish } from '../../src/records/role-rules.ts'
import { subscriptionsOf, topicName, topicOf } from '../../src/records/topics.ts'
import type { Role } from '../../src/trust/membership.ts'
import { fixed, memberOf, PRESENCE, recordOf, SERVICE, worker } from './records.ts'

const SEATS: Readonly<Record<Role, string>> = {
  coordinator: 'coordinator',
  'cloud-agent': 'cloud-agent',
  fixed: 'proxy',
  'demand-owner': 'head',
  worker: 'worker',
}

/** Returns a record of the given kind that is valid for a member of `service` in cloud a. */
function orderly(kind: MeshRecord['kind'], service: string): MeshRecord {
  switch (kind) {
    case 'service':
      return recordOf({ kind, subject: service, payload: SERVICE })
    case 'suspicion':
      return recordOf({ kind, subject: worker.peer, payload: {} })
    case 'presence':
      return recordOf({ kind, subject: '', payload: PRESENCE })
    case 'departure':
      return recordOf({ kind, subject: '', payload: {} })
  }
}

describe('What each role may publish', () => {
  it('only its own record kinds', () => {
    for (const [role, service] of Object.entries(SEATS) as [Role, string][]) {
      for (const kind of RECORD_KINDS) {
        const isAllowed = mayPublish(memberOf(fixed, role, service), orderly(kind, service))
        expect(isAllowed, `${role} ${kind}`).toBe(ALLOWED_KINDS[role].includes(kind))
      }
    }
    const owners = (kind: MeshRecord['kind']) =>
      Object.keys(SEATS).filter((role) => ALLOWED_KINDS[role as Role].includes(kind))
    expect(owners('service')).toEqual(['fixed', 'demand-owner'])
  })

  it('only records about itself: its own service, cloud and presence', () => {
    const proxy = memberOf(fixed, 'fixed', 'proxy')
    expect(mayPublish(proxy, recordOf())).toBe(true)
    expect(mayPublish(proxy, recordOf({ owner: worker.peer }))).toBe(false)
    expect(mayPublish(proxy, recordOf({ subject: 'head' }))).toBe(false)
    expect(mayPublish(proxy, recordOf({ payload: { ...SERVICE, cloud: 'b' } }))).toBe(false)
    expect(mayPublish(proxy, recordOf({ kind: 'presence', subject: 'other', payload: PRESENCE }))).toBe(false)
    expect(mayPublish(proxy, recordOf({ kind: 'presence', subject: '', payload: { ...PRESENCE, cloud: 'b' } }))).toBe(
      false,
    )
  })

  it('suspicions only of other peers', () => {
    const proxy = memberOf(fixed, 'fixed', 'proxy')
    for (const subject of ['', fixed.peer, 'nobody']) {
      expect(mayPublish(proxy, recordOf({ kind: 'suspicion', subject, payload: {} })), subject).toBe(false)
    }
  })
})

describe('Topics', () => {
  const named = (role: Role, clouds = ['a', 'b']) =>
    subscriptionsOf(memberOf(fixed, role, SEATS[role]), clouds).map((topic) => topicName('c', topic))

  it("do not deliver workers' records to other workers", () => {
    expect(topicName('c', topicOf(memberOf(fixed, 'worker', 'worker', 'b')))).toBe('muster/1/c/workers/b')
    expect(topicName('c', topicOf(memberOf(fixed, 'fixed', 'proxy', 'b')))).toBe('muster/1/c/directory')
    expect(named('worker')).toEqual(['muster/1/c/directory'])
    expect(named('fixed')).toEqual(['muster/1/c/directory'])
    expect(named('cloud-agent')).toEqual(['muster/1/c/directory', 'muster/1/c/workers/a'])
    expect(named('demand-owner')).toEqual(['muster/1/c/directory', 'muster/1/c/workers/a', 'muster/1/c/workers/b'])
  })
})
