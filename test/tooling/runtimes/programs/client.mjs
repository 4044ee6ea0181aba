/** Calls, subscribes and consumes. Then it connects with an option that needs the library `ws`. */
import { connect } from 'mpreg/client'

const options = JSON.parse(process.env.OPTIONS)
const client = await connect(options)
const { promise: heard, resolve } = Promise.withResolvers()
await client.subscribe('news', ({ payload }) => resolve(payload))
await client.publish('news', 'ripe')
client.consume('orders', ({ payload }) => `shipped ${payload}`)
const job = await client.submit('orders', 'fig')
console.log(`${await client.call('price', 'fig')} ${await heard} ${await job.result()}`)
await client.close()
await connect({ ...options, apiKey: options.authToken, reconnect: false }).then(
  (other) => other.close(),
  ({ message }) => console.log(message),
)
