import { thrownClassOf } from '../../core/wire/browser.ts'

const CLASSES = [
  'EncodingError',
  'InvalidOptionError',
  'JobArgumentError',
  'QueueOptionError',
  'SchemaError',
]

/** Returns whether a request about events was wrong or forbidden, so that a repeat is useless. */
export function isFinalRefusal(error: unknown): boolean {
  const { code, errorCode, name } = Object(error)
  return (
    code === 'forbidden' ||
    errorCode === 'message_too_large' ||
    CLASSES.includes(thrownClassOf(error) ?? name)
  )
}
