/** Stores ledger chains in a SQLite file, which a dedicated worker thread keeps open. */
import { statSync } from 'node:fs'
import { MessageChannel, receiveMessageOnPort } from 'node:worker_threads'
import { errorOf, StorageError } from '../errors.ts'
import { startThread } from '../start-thread.ts'
import type { ChainFileOptions } from './chain-database.ts'
import type { ChainRows } from './chain-rows.ts'
import type { AnsweredRows, AskedRows, ChainWorkerInit } from './chain-worker.ts'

export type { ChainFileOptions } from './chain-database.ts'

interface Pending {
  readonly resolve: (value: unknown) => void
  readonly reject: (error: Error) => void
}

/**
 * Opens a ledger file in a worker thread. Rejects with StorageError if the file cannot be opened or
 * is not a ledger.
 */
export async function openChainFile(options: ChainFileOptions): Promise<ChainRows> {
  const { port1: port, port2 } = new MessageChannel()
  const init: ChainWorkerInit = { options, port: port2 }
  const script = new URL(
    import.meta.url.endsWith('.ts') ? './chain-worker.ts' : './chain-worker.js',
    import.meta.url,
  )
  const worker = startThread(script, init, port2)
  const pending: Pending[] = []
  let end: Error | undefined

  function finish(error: Error): void {
    end ??= error
    for (const { reject } of pending.splice(0)) reject(error)
  }
  function receive(answer: AnsweredRows): void {
    const asked = pending.shift()
    if ('value' in answer) asked?.resolve(answer.value)
    else asked?.reject(errorOf(answer))
  }
  port.on('message', receive)
  const ended = new Promise<void>((resolve) => {
    const failed = (cause?: unknown): void => {
      finish(
        new StorageError(
          'storage_unavailable',
          `the storage thread of ${options.path} has ended: open it again`,
          { cause },
        ),
      )
      resolve()
    }
    worker.on('error', failed)
    worker.on('exit', () => {
      // The exit event can arrive before the worker's last replies, so read those first.
      for (
        let last = receiveMessageOnPort(port);
        last !== undefined;
        last = receiveMessageOnPort(port)
      )
        receive(last.message as AnsweredRows)
      failed()
    })
  })

  const answered = () =>
    new Promise<unknown>((resolve, reject) => pending.push({ resolve, reject }))

  function ask(method: AskedRows['method'], ...args: readonly unknown[]): Promise<unknown> {
    if (end !== undefined) return Promise.reject(end)
    const answer = answered()
    port.postMessage({ method, args } satisfies AskedRows)
    return answer
  }

  let remark: string | undefined
  try {
    remark = (await answered()) as string | undefined
  } catch (error) {
    await ended
    throw error
  }
  return {
    remark,
    chains: () => ask('chains') as ReturnType<ChainRows['chains']>,
    read: (chainId, height, max) =>
      ask('read', chainId, height, max) as ReturnType<ChainRows['read']>,
    save: (chain, blocks) => ask('save', chain, blocks) as Promise<void>,
    append: (chain, blocks, follows) => ask('append', chain, blocks, follows) as Promise<void>,
    bytes: () => statSync(options.path, { throwIfNoEntry: false })?.size,
    async close() {
      if (end !== undefined) return
      const closed = ask('close')
      end = new StorageError('storage_closed', `${options.path} is closed`)
      await closed
      await ended
    },
  }
}
