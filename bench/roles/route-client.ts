/** Requests `/orders/ID` from a server on loopback, each time with another id. */
import { Agent, get } from 'node:http'
import { promiseLoad } from '../load.ts'
import { roleInput, serveRole } from '../role.ts'

const port = roleInput<number>()
const agent = new Agent({ keepAlive: true })
let id = 0

function request(): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const options = { agent, host: '127.0.0.1', port, path: `/orders/${++id}` }
    get(options, (response) => response.resume().on('end', resolve)).on('error', reject)
  })
}

serveRole(promiseLoad(request))
