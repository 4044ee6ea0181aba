import { isMainThread } from 'node:worker_threads'

export const where = (): string => (isMainThread ? 'in the main thread' : 'in a worker thread')
