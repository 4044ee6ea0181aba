/** Obtains the local token of a node on this host, which only the node's own user can read. */
import { lstatSync } from 'node:fs'
import { basename } from 'node:path'
import { isLoopbackHost, isSameNodeUrl, parsedObject } from '../../../core/base/index.ts'
import { readTextFileSync } from '../../../core/files/index.ts'
import { answerFailure } from '../monitoring/answers.ts'
import { MonitorClient } from '../monitoring/client.ts'
import { textAt } from '../output/json-value.ts'
import { CommandFailure } from '../output/outcome.ts'

const FILE_NAME = /^mpreg-log-token-[0-9a-f]{32}$/

export function isLoopbackUrl(url: string): boolean {
  return isLoopbackHost(URL.parse(url)?.hostname ?? '')
}

/** @throws {CommandFailure} If the node has no local token, or this user cannot read it. */
export async function localClient(url: string, timeoutMs: number): Promise<MonitorClient> {
  if (!isLoopbackUrl(url))
    throw new CommandFailure(
      "The user who started a node needs no token on its host, with the monitoring service's loopback address in --url.",
    )
  const anonymous = new MonitorClient({ url, timeoutMs })
  const answer = await anonymous.postJson('/mgmt/v1/logs/local-token', {})
  if (answer.status !== 200) throw answerFailure(answer)
  const content = contentOf(textAt(answer.body, 'file') ?? '')
  const token = textAt(content, 'log_token')
  const address = textAt(content, 'address')
  const { host, protocol } = new URL(url)
  // The service chooses the file, and another user may listen on the same port of another loopback
  // address. The token therefore goes only to the address in the file.
  if (token !== undefined && isSameNodeUrl(`ws://${address}`, `ws://${host}`))
    return new MonitorClient({ url: `${protocol}//${address}`, token, timeoutMs })
  throw new CommandFailure(
    "The local token cannot be read. Run the command as the node's user, and in its container if it has one.",
  )
}

function contentOf(file: string): unknown {
  try {
    const isToken = FILE_NAME.test(basename(file)) && lstatSync(file).isFile()
    return isToken ? parsedObject(readTextFileSync(file)) : undefined
  } catch {
    return undefined
  }
}
