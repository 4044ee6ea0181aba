// The script of the page. start.sh bundles it as live.js. In a project with the package, import from 'mpreg/client'.
import { connect } from '../../src/client.ts'

const url = `${location.origin.replace('http', 'ws')}/mpreg`
const client = await connect({ url, authToken: 'public' })

// With a backlog, the page also gets what it missed while its process restarted.
await client.subscribe('orders.*', show, { backlogSeconds: 60 })

function show({ payload: { by, count, id, item } }) {
  const known = document.getElementById(id)
  const row = known ?? Object.assign(document.createElement('li'), { id })
  if (known === null) document.querySelector('ol').prepend(row)
  // The two events of an order can arrive in either order.
  if (by !== undefined) row.textContent = `${count} × ${item}, invoiced by ${by}`
  else if (known === null) row.textContent = `${count} × ${item}`
}
