/** Hydrates the server's HTML, and lets the test render again with other props. */
import { hydrateRoot } from 'react-dom/client'
import { app } from './page.ts'

const page = globalThis as unknown as { root: never; props: never; show: unknown; unmount: unknown }
const root = hydrateRoot(page.root, app(page.props))
page.show = (props: never) => root.render(app(props))
page.unmount = () => root.unmount()
