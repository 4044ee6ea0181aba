/**
 * Runs the application from actor-program.ts in its own process. The argument is the URL of the
 * package's entry point.
 */
import type * as Package from '../../src/index.ts'
import { createProgram, type Request } from './actor-program.ts'

const perform = createProgram((await import(process.argv[2] as string)) as typeof Package)

process.on('message', ({ id, ...request }: Request & { readonly id: number }) => {
  perform(request).then(
    (value) => process.send?.({ id, value }),
    (error: Error) => process.send?.({ id, error: error.message }),
  )
})
process.once('disconnect', () => process.exit(0))
process.send?.('ready')
