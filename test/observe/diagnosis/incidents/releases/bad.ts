/** Releases that must be rolled back. */
import { isNew } from '../causes/replicas.ts'
import { work } from '../harness/parts.ts'
import { shop } from '../shop/application.ts'
import { type Release, release } from './shop.ts'

const bad = (name: string, plan: Parameters<typeof release>[3]) =>
  release(name, import.meta.url, true, plan)
const never = () => new Promise(() => {})

export const someCallsFail = bad('some-calls-fail', {
  code: {
    async search(no) {
      await work(60)
      if (no % 8 === 0) throw new TypeError("Cannot read properties of undefined (reading 'sku')")
    },
  },
})

export const slowFunction = bad('slow-function', { code: { price: () => work(300) } })

export const slowTail = bad('slow-tail', {
  code: { search: (no) => work(no % 6 === 0 ? 1_500 : 60) },
})

export const crashLoop = bad('crash-loop', {
  code: { started: () => setTimeout(() => process.exit(1), 12_000) },
})

export const neverStarts = bad('never-starts', { code: { beforeStart: never }, waitSeconds: 90 })

export const stopsPublishing = bad('stops-publishing', {
  code: { confirm: (node, no) => node.send('mails', no) },
})

export const consumerMissing = bad('consumer-missing', { code: { mail: undefined } })

export const functionRemoved = bad('function-removed', { code: { search: undefined } })

export const stepHangs = bad('step-hangs', { code: { pack: never } })

/** The tax service fails as well, in both releases, which must not hide the release's own fault. */
export const handlerFails = bad('handler-fails', {
  tax: async () => (Math.random() < 0.2 ? 503 : 200),
  code: {
    async mail(no) {
      await work(40)
      if (no % 2 === 0) throw new Error('the template receipt.html does not exist')
    },
  },
})

/**
 * The release omits the currency, so the payment API answers each charge with 400. The shop stores
 * 'declined' for the order, and nothing throws.
 */
export const chargesDeclined: Release = {
  name: 'charges-declined',
  file: import.meta.url,
  isBad: true,
  faultBegins: 'before',
  waitSeconds: 300,
  ...shop({ omitsCurrency: isNew }),
}
