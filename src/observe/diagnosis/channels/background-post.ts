/**
 * Sends a request without keeping the process alive. `fetch` cannot do that, because it shares its
 * connections with the application.
 */
import type { IncomingMessage } from 'node:http'
import { Readable } from 'node:stream'
import type { Background } from '../../../core/base/index.ts'

const WITHOUT_BODY: readonly number[] = [204, 205, 304]

export async function postInBackground(given: Request, background: Background): Promise<Response> {
  const { method, signal, url } = given
  const { request } = process.getBuiltinModule(url.startsWith('https') ? 'node:https' : 'node:http')
  const body = await given.text()
  const answer = await new Promise<IncomingMessage>((resolve, reject) => {
    const headers = { ...Object.fromEntries(given.headers), connection: 'close' }
    request(url, { method, headers, signal, agent: false }, resolve)
      .on('socket', (socket) => background.addSocket(socket))
      .on('error', reject)
      .end(body)
  })
  const { headers, statusCode: status = 0 } = answer
  const stream = WITHOUT_BODY.includes(status) ? void answer.destroy() : Readable.toWeb(answer)
  return new Response(stream as ReadableStream | undefined, {
    status,
    headers: Object.entries(headers).map(([name, value]) => [name, String(value)]),
  })
}
