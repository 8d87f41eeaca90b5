import { registerHooks } from 'node:module'
import type { TSchema } from 'typebox'
import { Compile, type Validator } from 'typebox/compile'
import { Pointer as PlainPointer, Value as PlainValue } from 'typebox/value'

export const Pointer = PlainPointer

const validators = new WeakMap<TSchema, Validator>()

/** The same checks, with each schema compiled on first use. */
export const Value = {
  ...PlainValue,
  Check(schema: TSchema, value: unknown): boolean {
    const validator = validators.get(schema) ?? Compile(schema)
    validators.set(schema, validator)
    return validator.Check(value)
  },
}

/**
 * Makes modules that are loaded from now on validate messages with compiled schemas. Compiling does not pay off for
 * real programs, which receive a message every few seconds, but simulated ones receive thousands per second.
 */
export function compileSchemas(): void {
  registerHooks({
    resolve: (specifier, context, next) => next(specifier === 'typebox/value' ? import.meta.url : specifier, context),
  })
}
