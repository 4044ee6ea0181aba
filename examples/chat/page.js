/** The page of the chat. In a project with the package, import from 'mpreg/client'. */
import { connect } from '../../src/client.ts'

const ROOM = 'chat.lobby'
const [state, join, members, log, say] = ['state', 'join', 'members', 'log', 'say'].map((id) =>
  document.getElementById(id),
)

/** Names and messages come from other visitors, so they become text and never HTML. */
const item = (textContent) => Object.assign(document.createElement('li'), { textContent })
const show = (text) => state.replaceChildren(text)

// After a lost connection the client subscribes again, and the watch reports who came and went.
const client = await connect({
  url: `${location.origin.replace(/^http/, 'ws')}/mpreg`,
  authToken: 'public',
  onState: show,
})

await client.watchPresence(ROOM, (event) => {
  members.replaceChildren(...event.members.map(({ data }) => item(data?.name)))
  if (event.type === 'join') log.append(item(`${event.member.data?.name} joins`))
  if (event.type === 'leave') log.append(item(`${event.member.data?.name} leaves`))
})

join.hidden = false
join.addEventListener('submit', async (event) => {
  event.preventDefault()
  join.hidden = true
  const receive = ({ payload }) => log.append(item(`${payload?.name}: ${payload?.text}`))
  const presence = { name: join.elements.name.value }
  try {
    await client.subscribe(ROOM, receive, { presence, backlogSeconds: 600 })
    say.hidden = false
  } catch (error) {
    join.hidden = false
    show(error.message)
  }
})

say.addEventListener('submit', (event) => {
  event.preventDefault()
  const message = { name: join.elements.name.value, text: say.elements.text.value }
  say.reset()
  client.publish(ROOM, message).catch((error) => show(error.message))
})
