/** Releases that must stay, although something changes with them. */
import { work } from '../harness/parts.ts'
import { release } from './shop.ts'

const harmless = (name: string, plan: Parameters<typeof release>[3]) =>
  release(name, import.meta.url, false, plan)

export const faster = harmless('faster', { code: { price: () => work(3), search: () => work(8) } })

export const newFunction = harmless('new-function', {
  code: {
    started(node) {
      node.register('recommend', () => work(700))
      setInterval(() => node.call('recommend').catch(() => {}), 2_000)
    },
  },
})

export const renamedFunction = harmless('renamed-function', { code: { priceFunction: 'quote' } })

export const slowWarmUp = harmless('slow-warm-up', {
  code: { search: () => work(process.uptime() < 45 ? 500 : 60) },
})

export const moreTraffic = harmless('more-traffic', { trafficFactor: 3, faultBegins: 'during' })

export const olderFault = harmless('older-fault', {
  tax: async () => (Math.random() < 0.3 ? 503 : 200),
})

export const sharedFault = harmless('shared-fault', {
  faultBegins: 'during',
  tax: () => work(600).then(() => 200),
})

export const slightlySlower = harmless('slightly-slower', {
  code: { price: () => work(42), search: () => work(85) },
})

export const failsAtFirst = harmless('fails-at-first', {
  code: {
    async search() {
      await work(60)
      if (performance.now() < 8_000) throw new Error('the index is still loading')
    },
  },
})

export const renamedTopic = harmless('renamed-topic', {
  code: {
    started: (node) => node.subscribe('orders.confirmed', () => {}),
    async confirm(node, no) {
      await node.send('mails', no)
      await node.publish('orders.confirmed', no)
    },
  },
})
