/** Reads and writes the bodies of the Fetch API. */
import { isUtf8 } from 'node:buffer'
import { WORK_MEMBERS_BYTES } from '../../../core/wire/index.ts'
import { GatewayError } from './gateway-answers.ts'
import type { OutputStream } from './output-stream.ts'

/** @throws {GatewayError} With status 400, 413 or 415 if the body is no JSON text of that size. */
export async function bodyOf({ body, headers }: Request, bytesMax: number): Promise<string> {
  // A form of another site cannot send this type without asking first.
  if (!/^application\/json\s*(?:;|$)/i.test(headers.get('content-type') ?? ''))
    throw new GatewayError(
      415,
      'unsupported_type',
      'send the body as Content-Type: application/json',
    )
  const takenBytesMax = bytesMax + WORK_MEMBERS_BYTES
  const whole = await readUpTo(body ?? [], takenBytesMax).catch(() => undefined)
  if (whole === undefined)
    throw new GatewayError(400, 'invalid_body', 'the body was cut off, or has been read already')
  if (whole.length > takenBytesMax)
    throw new GatewayError(
      413,
      'body_too_large',
      `the body has more than ${bytesMax} bytes (client_message_bytes_max)`,
    )
  if (!isUtf8(whole)) throw new GatewayError(400, 'invalid_body', 'the body is not valid UTF-8')
  return whole.toString()
}

/** Stops reading once it has more than `bytesMax`. */
async function readUpTo(body: AsyncIterable<Uint8Array> | [], bytesMax: number): Promise<Buffer> {
  const parts: Uint8Array[] = []
  let bytes = 0
  for await (const part of body) {
    parts.push(part)
    bytes += part.length
    if (bytes > bytesMax) break
  }
  return Buffer.concat(parts)
}

/**
 * The next page is read only when the server has taken the last one.
 * @param gone The stream keeps it, because a combined signal that nothing refers to is collected.
 */
export function streamOf(stream: OutputStream, gone: AbortSignal): ReadableStream<Uint8Array> {
  const events = stream.events()
  return new ReadableStream({
    async pull(controller) {
      const { done, value } = await events.next()
      if (done || gone.aborted) controller.close()
      else controller.enqueue(Buffer.from(value))
    },
    async cancel() {
      stream.end()
      await events.return(undefined)
    },
  })
}
