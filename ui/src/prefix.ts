const { pathname } = new URL(import.meta.url)

/**
 * The path prefix before `/ui/` and `/mgmt/`. It is empty on the monitoring port. When the
 * dashboard is served from an application's own web server, the application chooses it.
 */
export const PREFIX = pathname.slice(0, pathname.lastIndexOf('/ui/'))
