import { afterEach, expect, test, vi } from 'vitest'
import { takeValuesFromUrl } from '../../src/market/linked-url.ts'
import { linkedValues } from '../../src/market/linked-values.ts'

const TEXT = '[parameters]\nworkers = integer\npassword = secret\n'

/** A minimal fake of a browser tab at a URL. */
function openTab(address: string): { readonly replaced: string[] } {
  const replaced: string[] = []
  const stored = new Map<string, string>()
  vi.stubGlobal('window', {
    location: new URL(address, 'https://muster.test'),
    history: { state: null, replaceState: (_state: unknown, _title: string, url: string) => replaced.push(url) },
    sessionStorage: {
      getItem: (key: string) => stored.get(key) ?? null,
      setItem: (key: string, value: string) => stored.set(key, value),
    },
  })
  return { replaced }
}

afterEach(() => {
  vi.unstubAllGlobals()
})

test("a link's values are removed from the URL and fill in only the context that it names", () => {
  const { replaced } = openTab('/market/alice/my%20desk#workers=8&password=known')
  takeValuesFromUrl()
  expect(replaced).toEqual(['/market/alice/my%20desk'])
  expect(linkedValues({ owner: 'alice', name: 'my desk' }, TEXT)).toEqual({ workers: '8' })
  expect(linkedValues({ owner: 'mallory', name: 'my desk' }, TEXT)).toEqual({})
  expect(linkedValues({ name: 'my desk' }, TEXT)).toEqual({})
})

test('other URLs are left alone', () => {
  const { replaced } = openTab('/market/ctx_1#workers=8')
  takeValuesFromUrl()
  expect(replaced).toEqual([])
  expect(linkedValues({ owner: 'alice', name: 'desk' }, TEXT)).toEqual({})
})
