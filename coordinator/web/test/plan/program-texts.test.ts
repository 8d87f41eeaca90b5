import { describe, expect, test } from 'vitest'
import { readPrograms } from '../../src/plan/program-texts.ts'

const CONTEXT = `#!/bin/sh
curl http://{{service.head.address}}/setup | sh
exit 0
[amiconfig]
plugins=cernvm
[cernvm]
users=alice:alice:secret
contextualization_command=alice:echo "it's done" > /tmp/done
`

describe('programs that a context runs', () => {
  test('are its script as written, placeholders included', () => {
    expect(readPrograms(CONTEXT).get('script:after')).toBe(
      '#!/bin/sh\ncurl http://{{service.head.address}}/setup | sh\nexit 0\n',
    )
  })

  test('are its commands, quoted as a shell needs them', () => {
    expect(readPrograms(CONTEXT).get('command:contextualization-command')).toBe(
      `/bin/bash -l -c 'echo "it'\\''s done" > /tmp/done'`,
    )
  })

  test('include the script even if the context has errors', () => {
    expect([...readPrograms('#!/bin/sh\nid\nexit\n[cernvm]\nusers=:::::\n').values()]).toEqual([
      '#!/bin/sh\nid\nexit\n',
    ])
  })

  test('are empty if a context only changes settings', () => {
    expect(readPrograms('[amiconfig]\nplugins=hostname\n').size).toBe(0)
  })
})
