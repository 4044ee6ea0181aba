/** An HTTP server that stands in for a model. It writes only the tokens that its test releases. */
import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { onTestFinished } from 'vitest'

export interface ModelCall {
  readonly path: string
  readonly response: ServerResponse
  /** What has been written so far. No two calls have a token in common. */
  text: string
  /** Writes tokens until the call has this many. */
  writeUpTo(count: number): void
}

export async function startPacedModel(): Promise<{ url: string; calls: readonly ModelCall[] }> {
  const calls: ModelCall[] = []
  const server = createServer(({ url: path = '' }, response) => {
    const number = calls.length
    let written = 0
    calls.push({
      path,
      response,
      text: '',
      writeUpTo(count) {
        for (; written < count; written++) {
          const token = ` ${number}.${written}`
          this.text += token
          response.write(token)
        }
      },
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, calls }
}
