import { Observable, Subject, Subscription, throttle, timer } from 'rxjs';
import { pause } from '../../base/waiting.ts';
import type { VitalsAnswer } from '../../postgres/monitor-port.ts';
import type { Observation } from '../../turn/observation.ts';
import { type Emit, hasNews, type LocalPlace, lookOnce, nothingRemembered } from './local-look.ts';
import { type Pace, Rhythm } from './rhythm.ts';

const everyMs = 2_000;

export interface LocalWatch extends LocalPlace {
  /** How long to wait between two looks. A new value also applies to a wait that has begun. */
  readonly pace$: Observable<Pace>;
  /** Each value makes the next look begin at once, or as soon as the present one is over. */
  readonly nudge$: Observable<unknown>;
}

/**
 * The local server as observations: one look after the other, never two at once, never ending and never failing (what
 * fails is an observation, too). The call under way is aborted when the subscriber leaves.
 */
export function watchLocal({ pace$, nudge$, ...place }: LocalWatch): Observable<Observation> {
  return new Observable((subscriber) => {
    const stop = new AbortController();
    const { server, clock } = place;
    const rhythm = new Rhythm(clock);
    const inputs = new Subscription(() => {
      stop.abort('over');
      rhythm.nudge();
    });
    const error = (bug: unknown): void => subscriber.error(bug);
    inputs.add(pace$.subscribe({ next: (pace) => rhythm.setPace(pace), error }));
    inputs.add(nudge$.subscribe({ next: () => rhythm.nudge(), error }));
    // Events during the pause count at its end, because they may be newer than the look that the last nudge caused.
    const nudgeEvery = (pauseMs: () => number): (() => void) => {
      const heard$ = new Subject<void>();
      const paced$ = heard$.pipe(throttle(() => timer(pauseMs(), clock.scheduler), { leading: true, trailing: true }));
      inputs.add(paced$.subscribe({ next: () => rhythm.nudge(), error }));
      return () => heard$.next();
    };
    inputs.add(server.onLost(nudgeEvery(() => lostPauseMs)));
    let isSilent = false;
    let slotCount = 0;
    const emit: Emit = (news) => {
      if (news.kind === 'look') [isSilent, slotCount] = [false, news.look.slots.length];
      if (news.kind === 'server_trouble') isSilent = true;
      subscriber.next({ ...news, atMs: clock.monotonicMs(), wallMs: clock.wallMs() });
    };
    watchVitals(place, () => isSilent, emit, stop.signal).catch(error);
    look(
      place,
      rhythm,
      nudgeEvery(() => Math.max(slotsPauseMs, slotCount * pausePerSlotMs)),
      emit,
      stop.signal,
    ).catch(error);
    return inputs;
  });
}

/** Without this pause, a proxy that closes every connection would cause one look after the other. */
const lostPauseMs = 1_000;
/** The same for a tool that makes and drops slots all the time. */
const slotsPauseMs = 250;
const pausePerSlotMs = 2;

async function look(
  place: LocalPlace,
  rhythm: Rhythm,
  onSlots: () => void,
  emit: Emit,
  stop: AbortSignal,
): Promise<void> {
  const remembered = nothingRemembered();
  while (!stop.aborted) {
    // Listening begins before the look, which may miss what is written meanwhile.
    const onWal = rhythm.mayPostpone() ? () => rhythm.noteActivity() : null;
    const endListening = place.server.listenToWrites({ onWal, onSlots });
    rhythm.begin(endListening === null || onWal === null ? 'something' : 'nothing');
    const seen = await lookOnce(place, remembered, emit, stop);
    while ((await rhythm.wait()) === 'glance') if (await hasNews(place, seen, rhythm.glancing(), stop)) break;
    endListening?.();
  }
}

/**
 * Checks the server's processes and storage until `stop` is aborted, independently of the looks, which may hang or succeed on a
 * broken server. A healthy server is not reported again. `isSilent`: whether the last look failed.
 */
async function watchVitals(
  { server: { monitor }, managed, clock }: LocalPlace,
  isSilent: () => boolean,
  emit: Emit,
  stop: AbortSignal,
): Promise<void> {
  if (monitor === undefined) return;
  let wasHealthy = true;
  let wasHidden = false;
  for (;;) {
    await pause(clock, everyMs, stop);
    if (stop.aborted) return;
    // A check that fails, for example for lack of file descriptors, is no evidence of a fault.
    const { hidden, ...vitals } = await monitor
      .vitals({ testsStorage: managed !== null, isSilent: isSilent() })
      .catch((): VitalsAnswer => ({ fault: null, isIdle: false }));
    const isHealthy = vitals.fault === null && !vitals.isIdle;
    if (!isHealthy || !wasHealthy) emit({ kind: 'vitals', vitals });
    wasHealthy = isHealthy;
    // Observing needs only SQL.
    const present = managed !== null && hidden !== undefined;
    const problem = { code: 'server_not_visible', severity: 'error', what: '', fix: null, ...hidden } as const;
    if (present !== wasHidden) emit({ kind: 'problem', present, problem });
    wasHidden = present;
  }
}
