import { ApiError } from '@muster/protocol/api/api-error.ts'
import { ContextError, PairingError } from '@muster/protocol/errors/coded-error.ts'
import { describe, expect, test } from 'vitest'
import { explainError, retryAfterSeconds } from '../../src/api/explain-error.ts'

describe('an error explanation', () => {
  test('has the coordinator’s detail and hint', () => {
    const error = new ApiError('login-taken', 'Another account already has this name.', {
      status: 409,
      hint: 'Choose another name.',
    })
    expect(explainError(error)).toEqual({
      title: 'This username is taken',
      detail: 'Another account already has this name.',
      hint: 'Choose another name.',
      items: [],
    })
  })

  test('lists the invalid fields', () => {
    const errors = [
      { pointer: '/password', detail: 'too short' },
      { pointer: '', detail: 'not an object' },
    ]
    const error = new ApiError('invalid-request', 'Not valid.', { status: 400, errors })
    expect(explainError(error).items).toEqual(['password: too short', 'not an object'])
  })

  test('does not mention fields when none is named', () => {
    const error = new ApiError('invalid-request', 'You already own it.', { status: 400 })
    const detail = 'You already own it.'
    expect(explainError(error)).toEqual({ title: 'Invalid request', detail, hint: undefined, items: [] })
  })

  test('mentions the connection, not addresses, when there is no response', () => {
    const error = new ApiError('unreachable', 'The coordinator at http://127.0.0.1:1 cannot be reached', {
      kind: 'network',
    })
    const { title, detail } = explainError(error)
    expect(title).toBe('Cannot reach the coordinator')
    expect(detail).not.toContain('127.0.0.1')
  })

  test.each([
    [new PairingError('pin-wrong', 'The PIN differs'), 'Wrong PIN'],
    [new ContextError('wrong-passphrase', 'It does not open'), 'Wrong passphrase'],
    [new ApiError('pin-unknown', 'No machine waits', { status: 404 }), 'No machine has this PIN'],
    [new ApiError('something-new', 'A later version says so', { status: 409 }), 'Something went wrong'],
  ])('names %o as %j', (error, title) => {
    expect(explainError(error).title).toBe(title)
  })

  test('never shows the message of an unexpected error', () => {
    const { detail, hint } = explainError(new TypeError('x is undefined at secret.ts:3'))
    expect(detail).not.toContain('secret.ts')
    expect(hint).toContain('Reload the page')
  })

  test('handles any thrown value', () => {
    for (const thrown of [undefined, null, 'text', 7]) expect(explainError(thrown).detail).not.toBe('')
  })
})

describe('the retry delay', () => {
  test('is the one that the coordinator sends, in whole seconds', () => {
    expect(retryAfterSeconds(new ApiError('slow-down', 'Too many attempts', { status: 429, retryAfterMs: 4200 }))).toBe(
      5,
    )
  })

  test('is absent for other errors', () => {
    expect(retryAfterSeconds(new ApiError('pin-unknown', 'No', { status: 404 }))).toBe(0)
    expect(retryAfterSeconds(undefined)).toBe(0)
  })
})
