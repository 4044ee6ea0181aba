import { onTestFinished } from 'vitest'

const KEEPERS = ['mpreg.next-node', 'mpreg.next-node.serverless'].map((key) => Symbol.for(key))

/** `mpreg/next` keeps one node for each process. This lets a test's next call get a new one. */
export function useNewNextProcess(): void {
  const forget = () => {
    for (const keeper of KEEPERS) Reflect.deleteProperty(globalThis, keeper)
  }
  forget()
  onTestFinished(forget)
}
