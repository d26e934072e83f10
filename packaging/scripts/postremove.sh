each_manager ctl daemon-reload
