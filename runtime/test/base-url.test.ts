import { expect, test } from 'vitest'
import { parseBaseUrl } from '../src/http/base-url.ts'

test.each(['https://example.org/', 'http://[::1]:8080/muster'])('%s is a base URL', (text) => {
  expect(parseBaseUrl(text)?.href).toBe(text)
})

test.each([
  'example.org',
  'ftp://example.org',
  'https://ada@example.org',
  'https://:password@example.org',
  'https://example.org/?token=1',
  'https://example.org/?',
  'https://example.org/#part',
])('%s is not a base URL', (text) => {
  expect(parseBaseUrl(text)).toBeUndefined()
})
