/** The webhook to which all nodes of a system send their alerts. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import type { Alert } from '../../../../src/core/wire/index.ts'
import { webhookBackend } from '../../../../src/observe/diagnosis/channels/webhook.ts'

export type Page = Pick<Alert, 'message' | 'metric_name' | 'severity'>

export interface Pager extends Disposable {
  readonly url: string
  readonly pages: readonly Page[]
}

const pageOf = ({ message, metric_name, severity }: Page): Page => ({
  message,
  metric_name,
  severity,
})

export async function realPager(): Promise<Pager> {
  const pages: Page[] = []
  const server = createServer(async (request, response) => {
    const alert = await json(request).catch(() => undefined)
    if (alert !== undefined) pages.push(pageOf(alert as Page))
    response.end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  return { url, pages, [Symbol.dispose]: () => void server.close().closeAllConnections() }
}

/** Simulated nodes cannot use real sockets, so this takes the place of the backend. */
export function virtualPager(): Pager {
  const pages: Page[] = []
  const { send } = webhookBackend
  webhookBackend.send = async ({ alert }) => {
    pages.push(pageOf(alert))
    return { success: true, code: 200, message: null, retriable: false }
  }
  return {
    url: 'http://pager.test/',
    pages,
    [Symbol.dispose]: () => void Object.assign(webhookBackend, { send }),
  }
}
