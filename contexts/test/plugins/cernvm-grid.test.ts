import { describe, expect, it } from 'vitest'
import { planText } from './plan-text.ts'

function lines(text: string | undefined): readonly string[] {
  return text?.trimEnd().split('\n').toSorted() ?? []
}

describe('grid proxy and EOS', () => {
  it("installs the proxy for the first user, under that user's future UID (C14)", () => {
    const planned = planText('[cernvm]\nusers=u:u:$6$s$h\nx509-cert=UEVNCg==\n')
    const [file] = planned.of('file')
    expect(file).toMatchObject({ path: '/tmp/x509up_u{uid}', uidOf: 'u', mode: 0o600, owner: { user: 'u' } })
    expect(planned.file('/tmp/x509up_u{uid}')).toBe('PEM\n')
    const kinds = planned.resources.map((one) => one.kind)
    expect(kinds.indexOf('file')).toBeGreaterThan(kinds.indexOf('user'))
    expect(JSON.stringify(planned.resources)).not.toContain('PEM')
  })

  it('goes to root if there are no users, to x509-user if set, and can be copied from a file', () => {
    expect(planText('[cernvm]\nx509-cert=UEVNCg==\n').of('file')).toMatchObject([{ uidOf: 'root' }])
    expect(planText('[cernvm]\nx509-user=bob\nx509-cert=UEVNCg==\n').of('file')).toMatchObject([{ uidOf: 'bob' }])
    const copied = planText('[cernvm]\nx509-user=bob\nx509-cert-file=/mnt/proxy.pem\n').of('file')
    expect(copied).toMatchObject([{ uidOf: 'bob', mode: 0o600, content: { copyOf: '/mnt/proxy.pem' } }])
  })

  it('rejects a proxy that is not base64, and an invalid path', () => {
    expect(planText('[cernvm]\nx509-cert=???\n').codes).toEqual(['error:invalid-value'])
    expect(planText('[cernvm]\nx509-cert=/w==\n').codes).toEqual(['error:invalid-value'])
    expect(planText('[cernvm]\nx509-cert-file=../x\n').codes).toEqual(['error:invalid-value'])
  })

  it('mounts EOS with either spelling (C16)', () => {
    for (const key of ['eos-server', 'eos_server']) {
      const planned = planText(`[cernvm]\nusers=ganis:sf:$6$s$h\n${key}=root://eospublic.cern.ch\n`)
      expect(planned.file('/etc/sysconfig/eos.public'), key).toBe(
        'EOS_FUSE_MGM_ALIAS=eospublic.cern.ch\nEOS_FUSE_MOUNTDIR=/eos/public\n',
      )
      expect(planned.file('/etc/sysconfig/eos', 'X=1\n'), key).toBe('X=1\nEOS_FUSE_MOUNTS="$EOS_FUSE_MOUNTS public"\n')
      expect(planned.of('directory'), key).toMatchObject([{ path: '/eos', owner: { user: 'ganis', group: 'sf' } }])
      expect(planned.of('service'), key).toMatchObject([{ unit: 'eosd' }])
    }
  })

  it('uses the last spelling given, and its cache sizes', () => {
    const text =
      '[cernvm]\neos_server=eosatlas.cern.ch\neos-server=eoscms.cern.ch\neos-readaheadsize=1\neos_readcachesize=2\n'
    const planned = planText(text)
    expect(lines(planned.file('/etc/sysconfig/eos.cms'))).toEqual([
      'EOS_FUSE_CACHE_SIZE=2',
      'EOS_FUSE_MGM_ALIAS=eoscms.cern.ch',
      'EOS_FUSE_MOUNTDIR=/eos/cms',
      'EOS_FUSE_RDAHEAD=1',
      'EOS_FUSE_RDAHEAD_WINDOW=1',
    ])
  })

  it('needs no configuration for the default server, and is compatible with services=eosd', () => {
    const planned = planText(
      '[cernvm]\neos-server=eosuser.cern.ch\nservices=eosd\neos-user=bob\neos-x509-cert=UEVNCg==\n',
    )
    expect(new Set(planned.codes)).toEqual(new Set(['warning:account-missing']))
    expect(planned.of('service')).toMatchObject([{ unit: 'eosd' }])
    expect(planned.of('file')).toMatchObject([{ path: '/tmp/x509up_u{uid}.eos', uidOf: 'bob' }])
    expect(planText('[cernvm]\neos-server=root://a b\n').codes).toEqual(['error:invalid-value'])
  })
})
