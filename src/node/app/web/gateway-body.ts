/** Reads the body of a request to the gateway. */
import { isUtf8 } from 'node:buffer'
import type { IncomingMessage } from 'node:http'
import { finished } from 'node:stream'
import { GatewayError } from './gateway-answers.ts'

const JSON_TYPE = /^application\/json\s*(?:;|$)/i
/** Arguments are passed on the stack, which overflows at about twice this number. */
const ARGUMENTS_MAX = 60_000

/**
 * Returns a call's arguments as JSON text: an array of positional arguments or an object of named
 * ones.
 * @throws {GatewayError} With status 400, 413 or 415 if the body is invalid.
 * @throws {Error} If the application has already read the body, which would otherwise look like a
 *   call without arguments.
 */
export async function readArguments(request: IncomingMessage, bytesMax: number): Promise<string> {
  if (request.readableDidRead)
    throw new Error('the body was read already: call attachment.handle before any body parser')
  const body = await readBody(request, bytesMax)
  if (body.length === 0) return '[]'
  if (!JSON_TYPE.test(request.headers['content-type'] ?? ''))
    throw new GatewayError(
      415,
      'unsupported_type',
      'send the body as Content-Type: application/json',
    )
  const text = body.toString().trim()
  const problem = isUtf8(body) ? problemOf(text) : 'is not JSON: it is not valid UTF-8'
  const { 'content-encoding': encoding = 'identity' } = request.headers
  if (problem !== undefined && encoding !== 'identity')
    throw new GatewayError(415, 'unsupported_encoding', 'send the body without a Content-Encoding')
  if (problem !== undefined) throw new GatewayError(400, 'invalid_body', `the body ${problem}`)
  if (text.startsWith('[') || text.startsWith('{')) return text
  throw new GatewayError(
    400,
    'invalid_body',
    'the body must be an object of named arguments, or an array of positional ones',
  )
}

function problemOf(text: string): string | undefined {
  try {
    const value: unknown = JSON.parse(text)
    return Array.isArray(value) && value.length > ARGUMENTS_MAX
      ? `has more than ${ARGUMENTS_MAX} arguments: pass a long list as one argument`
      : undefined
  } catch (error) {
    return `is not JSON: ${(error as Error).message}`
  }
}

function readBody(request: IncomingMessage, bytesMax: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = []
    let bytes = 0
    const take = (chunk: Buffer): void => {
      bytes += chunk.length
      chunks.push(chunk)
      if (bytes <= bytesMax) return
      // The rest is read and discarded, as the server does with any unread body.
      request.off('data', take)
      chunks.length = 0
      reject(new GatewayError(413, 'body_too_large', `the body is larger than ${bytesMax} bytes`))
    }
    request.on('data', take)
    finished(request, (error) => {
      if (error) reject(new GatewayError(400, 'invalid_body', 'the body is incomplete'))
      else resolve(Buffer.concat(chunks))
    })
  })
}
