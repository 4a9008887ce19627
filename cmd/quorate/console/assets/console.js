// Updates the page: it requests the same page again every second, and changes only the elements that differ. So the
// focus, the selection and the scroll position stay. A page that has not changed is answered with status 304.
const interval = 1000
let etag = '', lostSince = null

// The link that quorate dev --faults prints contains the token for faults. The token stays in this tab.
if (location.hash.startsWith('#token=')) {
  sessionStorage.setItem('token', location.hash.slice(7))
  history.replaceState(null, '', location.pathname + location.search)
}

function authorization() {
  const token = sessionStorage.getItem('token')
  return token ? {'Quorate-Fault-Token': token} : {}
}

// morph makes the element old equal to next. Children with an id keep their element, also if they have moved.
function morph(old, next) {
  if (old.isEqualNode(next)) return
  for (const a of [...old.attributes]) {
    if (!next.hasAttribute(a.name) && !(a.name === 'open')) old.removeAttribute(a.name)
  }
  for (const a of next.attributes) {
    if (old.getAttribute(a.name) !== a.value) old.setAttribute(a.name, a.value)
  }
  const named = new Map([...old.children].filter(c => c.id).map(c => [c.id, c]))
  let at = old.firstChild
  for (const child of [...next.childNodes]) {
    const same = child.id ? named.get(child.id) : at && at.nodeName === child.nodeName && !at.id ? at : null
    if (!same) {
      old.insertBefore(child, at)
      continue
    }
    if (same === at) at = at.nextSibling
    else old.insertBefore(same, at)
    if (same.nodeType === Node.ELEMENT_NODE) morph(same, child)
    else if (same.data !== child.data) same.data = child.data
  }
  while (at) {
    const rest = at.nextSibling
    at.remove()
    at = rest
  }
}

async function update() {
  if (document.hidden) return
  try {
    const response = await fetch(location.href, {headers: {'If-None-Match': etag, ...authorization()}, cache: 'no-store', signal: AbortSignal.timeout(10000)})
    found()
    if (response.status === 304) return
    etag = response.headers.get('ETag') ?? ''
    const next = new DOMParser().parseFromString(await response.text(), 'text/html')
    document.title = next.title
    for (const part of ['health', 'content']) morph(document.getElementById(part), next.getElementById(part))
  } catch {
    lost()
  }
}

// lost reports that the node of this page does not answer, with links to the consoles of other nodes.
function lost() {
  if (lostSince) return
  lostSince = new Date()
  const alert = document.getElementById('lost')
  const others = document.getElementById('consoles')
  alert.textContent = `This node does not answer since ${lostSince.toLocaleTimeString()}. The page shows the last known state. `
  if (others) alert.append(...others.cloneNode(true).childNodes)
  alert.hidden = false
}

function found() {
  if (!lostSince) return
  lostSince = null
  document.getElementById('lost').hidden = true
}

// A button with a fault sends it, and the page shows the effect with the next update.
document.addEventListener('click', async event => {
  const fault = event.target.closest?.('button[data-fault]')?.dataset.fault
  if (!fault) return
  const result = document.getElementById('result')
  result.textContent = 'One moment …'
  try {
    const response = await fetch('/faults', {method: 'POST', headers: authorization(), body: fault})
    const answer = await response.json()
    result.textContent = answer.error ? answer.error.message : `Done: ${describe(answer.fault)}.`
  } catch {
    result.textContent = 'This node did not answer.'
  }
  update()
})

function describe({kind, node, peer}) {
  if (peer === '*') return `${kind} all connections of node ${node}`
  return [kind, node, peer && `and ${peer}`].filter(Boolean).join(' ')
}

document.addEventListener('submit', event => {
  if (event.target.id !== 'token') return
  event.preventDefault()
  sessionStorage.setItem('token', event.target.secret.value.trim())
  update()
})

// The console of another node has another address, so the token must be in the link.
document.addEventListener('click', event => {
  const link = event.target.closest?.('#consoles a, #lost a')
  const token = sessionStorage.getItem('token')
  if (link && token) link.hash = `token=${token}`
})

// In a map, a click on a partition opens its page. The same links are in the tables.
document.addEventListener('click', event => {
  const map = event.target.closest?.('svg[data-topic]')
  const partition = map ? partitionAt(map, event) : -1
  if (partition >= 0) location.href = `/topics/${encodeURIComponent(map.dataset.topic)}/${partition}`
})

function partitionAt(map, event) {
  const column = Math.floor((event.clientX - map.getBoundingClientRect().left - map.dataset.left) / map.dataset.pitch)
  return column < 0 ? -1 : Number(map.dataset.first) + column
}

async function run() {
  await update()
  setTimeout(run, interval)
}
document.addEventListener('visibilitychange', update)
run()
