import { expect, test } from 'vitest'
import { createTestApp, PASSWORD } from '../test-app.ts'

test('a burst of writes from one host does not make others wait for all of them', async () => {
  const testApp = await createTestApp()
  const [alice, bob] = [await testApp.signUp('alice'), await testApp.signUp('bob')]
  const done: string[] = []
  const write = async (person: typeof alice, name: string, from: string) => {
    const options = { body: { name, format: 'plain', body: 'x' }, headers: { 'idempotency-key': name }, from }
    expect((await person.call('POST', '/api/v2/contexts', options)).status).toBe(201)
    done.push(name)
  }
  const crowd = Array.from({ length: 40 }, (_, number) => write(alice, `crowd${number}`, '192.0.2.1'))
  await Promise.race(crowd)
  await write(bob, 'alone', '198.51.100.1')
  expect(done.indexOf('alone')).toBeLessThan(20)
  await Promise.all(crowd)
})

test.each([
  ['networks', (number: number) => `10.0.${number}.1`],
  ['hosts of her own network', (number: number) => `198.51.100.${number + 10}`],
])('wrong passwords from many %s do not delay a user who has signed in before', async (_from, addressOf) => {
  const testApp = await createTestApp()
  await testApp.signUp('alice')
  const done: string[] = []
  const signIn = async (password: string, from: string) => {
    const { status } = await testApp.call('POST', '/api/v2/sessions', { body: { login: 'alice', password }, from })
    done.push(status === 201 ? 'alice' : 'somebody')
  }
  await signIn(PASSWORD, '198.51.100.1')
  const crowd = Array.from({ length: 45 }, (_, number) => signIn('wrong password', addressOf(number)))
  await Promise.race(crowd)
  await signIn(PASSWORD, '198.51.100.1')
  expect(done.lastIndexOf('alice')).toBeLessThan(20)
  await Promise.all(crowd)
})
