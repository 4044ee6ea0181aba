/** Runs `chat-program.ts` in one process after another, on the same port and storage. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { onTestFinished } from 'vitest'
import { freePorts } from '../../../src/tools/testing/index.ts'
import { startCommand } from '../../support/run-mpreg.ts'
import { type Reply, startProvider } from './mock-provider.ts'

export async function crashingSite(replies: Reply[]) {
  const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-chat-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true, maxRetries: 10 }))
  const { requests, url } = (await startProvider())('anthropic', replies)
  const [port] = await freePorts(1)
  /** Starts the program, and returns a function that kills it. */
  async function start() {
    const program = path.join(import.meta.dirname, 'chat-program.ts')
    const running = startCommand(process.execPath, [program, folder, `${port}`, url])
    async function kill() {
      running.process.kill('SIGKILL')
      await running.finished
    }
    onTestFinished(kill)
    await running.printed(/ready/)
    return kill
  }
  return { folder, port, requests, start }
}
