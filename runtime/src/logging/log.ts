import { type DestinationStream, type Logger, pino } from 'pino'
import { isoTime } from '../time/iso-time.ts'
import { maskSecrets } from './log-secrets.ts'

/** Structured fields of a log line. Never pass secrets; known secret names are masked as a safety net. */
export type LogFields = Readonly<Record<string, unknown>>

/**
 * Structured logger. Levels indicate who must act: `error` an operator now, `warn` an operator eventually, `info`
 * nobody (notable state changes), `debug` a developer.
 */
export interface Log {
  debug(fields: LogFields, message: string): void
  info(fields: LogFields, message: string): void
  warn(fields: LogFields, message: string): void
  error(fields: LogFields, message: string): void
  /** A log that adds `fields` to each line. */
  child(fields: LogFields): Log
}

export type LogLevel = 'debug' | 'info' | 'warn' | 'error' | 'silent'

/** Log settings. `human` is for terminals, and `json` writes one object per line. */
export interface LogOptions {
  readonly level: LogLevel
  readonly format: 'json' | 'human'
  /** @default standard error */
  readonly destination?: DestinationStream
}

/** Creates the log of a program. */
export function createLog(options: LogOptions): Log {
  const destination = options.destination ?? pino.destination({ fd: 2, sync: true })
  const logger = pino(
    {
      level: options.level,
      base: null,
      timestamp: () => `,"time":"${isoTime(Date.now())}"`,
      formatters: { level: (label) => ({ level: label }), log: maskSecrets },
      serializers: { error: serializeError, cause: serializeError },
    },
    options.format === 'human' ? humanStream(destination) : destination,
  )
  return logOf(logger)
}

function logOf(logger: Logger): Log {
  return {
    debug: (fields, message) => logger.debug(fields, message),
    info: (fields, message) => logger.info(fields, message),
    warn: (fields, message) => logger.warn(fields, message),
    error: (fields, message) => logger.error(fields, message),
    // pino's formatter is not applied to child bindings, so mask them here.
    child: (fields) => logOf(logger.child(maskSecrets({ ...fields }))),
  }
}

/** Serializes errors. Other values pass through, because a cause can also be a string. */
function serializeError(error: unknown): unknown {
  if (!(error instanceof Error)) return error
  return maskSecrets({ ...pino.stdSerializers.err(error) })
}

/** A logger that discards everything, for tests and libraries. */
export const silentLog: Log = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
  child: () => silentLog,
}

/** Formats pino's JSON lines for humans: time, level, message, then the fields as key=value. */
function humanStream(destination: DestinationStream): DestinationStream {
  return { write: (line) => destination.write(humanLine(line)) }
}

function humanLine(line: string): string {
  const { level, time, msg, ...fields } = JSON.parse(line) as Record<string, unknown>
  const clock = String(time).slice(11, 19)
  const rest = Object.entries(fields).map(([key, value]) => `${key}=${humanValue(value)}`)
  return `${[clock, String(level).toUpperCase().padEnd(5), String(msg), ...rest].join(' ')}\n`
}

function humanValue(value: unknown): string {
  if (typeof value === 'object' && value !== null && 'message' in value) return JSON.stringify(value.message)
  if (typeof value === 'string' && /^[\w./:@-]+$/.test(value)) return value
  return JSON.stringify(value)
}
