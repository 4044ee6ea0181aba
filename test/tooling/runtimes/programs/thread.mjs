import { isMainThread } from 'node:worker_threads'

export const isInThread = () => !isMainThread
