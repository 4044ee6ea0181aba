/** Checks the options of one answer. */
import { InvalidOptionError } from '../../core/wire/index.ts'
import { type AnswerOptions, OWN_OPTIONS } from './chat-api.ts'

/** @throws {InvalidOptionError} */
export function checkAnswerOptions(options: AnswerOptions): AnswerOptions {
  if (options?.model === undefined)
    throw new InvalidOptionError('serveChat needs a model, as in answer: { model }')
  const own = OWN_OPTIONS.find((name) => Reflect.get(options, name) !== undefined)
  if (own === undefined) return options
  throw new InvalidOptionError(
    `the answer of serveChat cannot have the option ${own}: remove it. Use modelSteps for retries, and prepareStep to change the messages`,
  )
}
