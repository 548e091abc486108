// The actions of operators. The agent checks who sends them; the form has asked for the cluster's name as a confirmation.

type Fields = Readonly<Record<string, string>>;

interface Order {
  readonly method: 'POST' | 'PATCH';
  readonly path: string;
  readonly body: unknown;
  /** Only the member that the form names may do this. If the page's address has moved, another member would receive it. */
  readonly isForOne?: boolean;
}

/** Never PUT, which would write a whole configuration, even when Consul has just lost it. */
const change = (body: unknown): Order => ({ method: 'PATCH', path: 'config', body });
const command = (path: string, body: unknown = {}): Order => ({ method: 'POST', path, body });

const orders: Readonly<Record<string, (fields: Fields) => Order>> = {
  switchover: ({ leader, candidate, force }) => command('switchover', { leader, candidate, force: force === 'true' }),
  restart: () => ({ ...command('restart'), isForOne: true }),
  reinitialize: () => ({ ...command('reinitialize'), isForOne: true }),
  pause: () => change({ pause: true }),
  resume: () => change({ pause: null }),
  declare: ({ slot = '', database, plugin, publications: typed = '' }) => {
    const publications = typed
      .split(',')
      .map((name) => name.trim())
      .filter((name) => name !== '');
    const declaration = { type: 'logical', database, plugin, ...(publications.length === 0 ? {} : { publications }) };
    return change({ slots: { [slot]: declaration } });
  },
  forget: ({ slot = '' }) => change({ slots: { [slot]: null } }),
};

/** Lets the buttons open their forms, and sends the values of a form. */
export function offerActions(): void {
  document.addEventListener('click', ({ target }) => {
    if (!(target instanceof HTMLButtonElement)) return;
    const dialog = document.getElementById(target.dataset['opens'] ?? '');
    if (dialog instanceof HTMLDialogElement) dialog.showModal();
    if (target.classList.contains('cancel')) target.closest('dialog')?.close();
  });
  document.addEventListener('submit', (event) => {
    if (!(event.target instanceof HTMLFormElement)) return;
    event.preventDefault();
    void send(event.target);
  });
}

async function send(form: HTMLFormElement): Promise<void> {
  const [output, button] = [form.querySelector('output'), form.querySelector<HTMLButtonElement>('[type=submit]')];
  const values = [...new FormData(form)].map(([name, value]) => [name, typeof value === 'string' ? value : '']);
  const { username = '', password = '', ...fields } = Object.fromEntries(values) as Fields;
  const order = orders[form.dataset['action'] ?? '']?.(fields);
  if (order === undefined || output === null || button === null) return;
  button.disabled = true;
  output.textContent = 'Waiting for the agent…';
  try {
    const response = await fetch(order.path, {
      method: order.method,
      headers: {
        'Content-Type': 'application/json',
        ...(order.isForOne === true ? { 'Slotkeeper-Member': form.dataset['member'] ?? '' } : {}),
        ...(username === '' ? {} : authorization(username, password)),
      },
      body: JSON.stringify(order.body),
      // With `omit` the browser stores no password that another page could use. It sends its certificate only with `same-origin`.
      credentials: form.dataset['certificate'] === 'yes' ? 'same-origin' : 'omit',
    });
    output.textContent = sentenceIn(await response.text(), response.ok);
  } catch {
    output.textContent = 'The agent did not answer. Check whether the action took effect before you retry.';
  } finally {
    button.disabled = false;
    const confirmation = form.elements.namedItem('confirmation');
    if (confirmation instanceof HTMLInputElement) confirmation.value = '';
  }
}

function authorization(username: string, password: string): Readonly<Record<string, string>> {
  const bytes = new TextEncoder().encode(`${username}:${password}`);
  return { Authorization: `Basic ${btoa(String.fromCharCode(...bytes))}` };
}

/** Commands are answered with a sentence; refusals, and the configuration, are JSON. */
function sentenceIn(text: string, isDone: boolean): string {
  try {
    const { error = '', problems = [] } = JSON.parse(text) as { error?: string; problems?: readonly string[] };
    return isDone ? 'Done.' : [error, ...problems].join('; ');
  } catch {
    return text;
  }
}
