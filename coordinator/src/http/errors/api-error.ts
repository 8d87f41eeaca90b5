import { CodedError, type CodedErrorOptions } from '@muster/protocol/errors/coded-error.ts'
import type { Problem } from '@muster/protocol/wire/common.ts'
import { type ApiErrorCode, ERROR_TABLE } from './error-table.ts'

/** Optional parts of an error response. */
export interface ApiErrorOptions extends CodedErrorOptions {
  readonly headers?: Readonly<Record<string, string>>
  readonly errors?: NonNullable<Problem['errors']>
}

/** An API error. Its status, title and default hint are in the error table. */
export class ApiError extends CodedError<ApiErrorCode> {
  readonly headers: Readonly<Record<string, string>>
  readonly errors: Problem['errors']

  constructor(code: ApiErrorCode, message?: string, options: ApiErrorOptions = {}) {
    super(code, message ?? ERROR_TABLE[code].explanation, options)
    this.headers = options.headers ?? {}
    this.errors = options.errors
  }
}

/** Returns the 404 used both for missing resources and for those of other users. */
export function notFound(): ApiError {
  return new ApiError('not-found')
}

/** 429 with Retry-After. @param retryAfterMs - rounded up to whole seconds */
export function slowDown(retryAfterMs: number, message?: string): ApiError {
  const seconds = Math.max(1, Math.ceil(retryAfterMs / 1000))
  return new ApiError('slow-down', message, { headers: { 'retry-after': String(seconds) } })
}
