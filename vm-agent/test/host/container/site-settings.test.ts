import { expect, test } from 'vitest'
import { DEFAULT_MIRROR, parseMirror } from '../../../src/host/container/base-image.ts'
import { renderGuestFiles } from '../../../src/host/container/guest-files.ts'

test("the machine's Debian mirror is used, unless it has a password or is no web address", () => {
  const targets =
    'Debian Backports http://other.example/\nDebian https://mirror.example/debian/\nDebian-Security http://mirror.example/security/'
  expect(parseMirror(targets)).toEqual({
    main: 'https://mirror.example/debian',
    security: 'http://mirror.example/security',
  })
  expect(parseMirror('Debian http://ada:secret@mirror.example/\nDebian mirror+file:/etc/apt/list/')).toEqual(
    DEFAULT_MIRROR,
  )
})

test("a proxy's password reaches apt, but not the environment of jobs", () => {
  const proxy = { http_proxy: 'http://ada:secret@proxy:3128', https_proxy: 'http://proxy:3128', no_proxy: '.lab' }
  const files = renderGuestFiles({ cpus: [0], proxy, resolver: '' })
  expect(files['environment']).toBe('https_proxy="http://proxy:3128"\nno_proxy=".lab"\n')
  expect(files['apt.conf']).toContain('Acquire::http::Proxy "http://ada:secret@proxy:3128";\n')
})

test("a container keeps the machine's search domains, but not its loopback resolver", () => {
  const files = renderGuestFiles({ cpus: [0], proxy: {}, resolver: 'nameserver 127.0.0.53\nsearch lab.example\n' })
  expect(files['resolv.conf']).toBe('nameserver 192.0.0.1\nsearch lab.example\n')
})

test('a proxy variable cannot add settings of its own', () => {
  const proxy = { http_proxy: 'http://proxy";\nAPT::Get::AllowUnauthenticated "true', no_proxy: '.lab' }
  const files = renderGuestFiles({ cpus: [0], proxy, resolver: '' })
  expect([files['apt.conf'], files['environment']]).toEqual(['', 'no_proxy=".lab"\n'])
})
