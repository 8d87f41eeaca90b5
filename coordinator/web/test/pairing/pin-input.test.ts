import { describe, expect, test } from 'vitest'
import { formatPinInput, invalidLetters, isCompletePin, pinFromUrl } from '../../src/pairing/pin-input.ts'

describe('the PIN field', () => {
  test.each([
    ['', ''],
    ['b', 'B'],
    ['bcdf', 'BCDF'],
    ['bcdfg', 'BCDF-G'],
    ['bcdf-ghjk', 'BCDF-GHJK'],
    ['  wdjb mjht \n', 'WDJB-MJHT'],
    ['WDJB–MJHT', 'WDJB-MJHT'],
    ['“wdjbmjht”', 'WDJB-MJHT'],
    ['wdjbmjhtzzzz', 'WDJB-MJHT'],
    ['a0e1i', ''],
  ])('shows %j as %j', (typed, shown) => {
    expect(formatPinInput(typed)).toBe(shown)
  })

  test('formats idempotently, so that the dash can be deleted and comes back', () => {
    expect(formatPinInput(formatPinInput('wdjbm'))).toBe('WDJB-M')
    expect(formatPinInput('WDJB-')).toBe('WDJB')
  })

  test('is complete only with eight letters', () => {
    expect(isCompletePin('WDJB-MJH')).toBe(false)
    expect(isCompletePin('WDJB-MJHT')).toBe(true)
  })

  test('reports each letter or digit that cannot be in a PIN once', () => {
    expect(invalidLetters('wd0b-ejeo')).toEqual(['0', 'E', 'O'])
    expect(invalidLetters('wdjb-mjht')).toEqual([])
  })

  test('reads only the start of a long paste', () => {
    expect(invalidLetters('e'.repeat(100_000))).toEqual(['E'])
    expect(formatPinInput(`${'e'.repeat(100_000)}wdjbmjht`)).toBe('')
  })
})

describe('a link to the page', () => {
  test.each([
    ['', '', ''],
    ['', '#wdjb-mjht', 'WDJB-MJHT'],
    ['', '#code=WDJBMJHT', 'WDJB-MJHT'],
    ['?code=wdjb-mjht', '', 'WDJB-MJHT'],
    ['?context=ctx_1', '', ''],
    ['', '#unrelated=BCDFGHJK', ''],
  ])('with search %j and fragment %j fills in %j', (search, hash, pin) => {
    expect(pinFromUrl(search, hash)).toBe(pin)
  })
})
