import { describe, expect, test } from 'vitest'
import { entriesOf, entryOf, numbersIn, withEntry } from '../../../src/apply/accounts/account-lines.ts'

const TEXT = '# note\nroot:x:0:0::/root:/bin/sh\n\nann:x:1000:1000:Ann:/home/ann:/bin/bash\n+@staff::::::\n'

describe('the text of an account file', () => {
  test('yields its entries without comments and NIS lines', () => {
    expect(entriesOf(TEXT).map(([name]) => name)).toEqual(['root', 'ann'])
    expect(entryOf(TEXT, 'ann')?.[4]).toBe('Ann')
    expect(entryOf(TEXT, 'an')).toBeUndefined()
    expect([...numbersIn(TEXT, 2)]).toEqual([0, 1000])
  })

  test('has an entry replaced in place, with everything else unchanged', () => {
    const changed = withEntry(TEXT, ['root', 'x', '0', '0', '', '/root', '/bin/bash'])
    expect(changed).toBe(TEXT.replace('/bin/sh', '/bin/bash'))
  })

  test('gets a new entry before NIS lines, or at its end', () => {
    expect(withEntry(TEXT, ['bea', 'x'])).toBe(TEXT.replace('+@', 'bea:x\n+@'))
    expect(withEntry('root:x', ['bea', 'x'])).toBe('root:x\nbea:x\n')
    expect(withEntry('', ['bea', 'x'])).toBe('bea:x\n')
  })

  test.each(['/bin/sh:0:0', '/bin/sh\nroot::0:0::/:/bin/sh', 'a\rb', 'a\0b', '/bin/sh\u010aeve', '/bin/sh\u013a0'])(
    'rejects a field that contains a separator: %j',
    (field) => {
      for (const location of [0, 4, 5, 6]) {
        const fields = ['eve', 'x', '1001', '1001', '', '/home/eve', '/bin/sh'].with(location, field)
        expect(() => withEntry(TEXT, fields)).toThrow(expect.objectContaining({ code: 'refused' }))
      }
    },
  )
})
