import type { Alarm, Status } from '../api/types';

// The status lists the alarms among its errors. Unlike the Alarm call, it needs no quorum.
const alarmPattern = /^(?:memberID:(\d+) )?alarm:(\w+)/;

export const alarmsOf = ({ errors = [] }: Status): Alarm[] =>
  errors.flatMap((text) => {
    const [, memberID = '0', alarm] = alarmPattern.exec(text) ?? [];
    return alarm ? [{ memberID, alarm: alarm as Alarm['alarm'] }] : [];
  });

/** The errors of a status, each as a clause. */
export const troublesOf = ({ errors = [] }: Status): string[] =>
  errors.map((text) => {
    const alarm = alarmPattern.exec(text)?.[2];
    return alarm ? `the alarm ${alarm} is active` : text.trim().replace(/^etcdserver: /, '').replace(/^no leader$/, 'it has no leader');
  });
